#!/usr/bin/env bash
# A mount that goes to the background lets go of its caller's streams, and the helper accepts an
# fstab entry with root= that is mounted already, as `mount -a` needs.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
start_cluster 1
ts 1 put dir/file text || die "put"
ts 1 put other/file text || die "put"
m=$work/m
mkdir "$m"

for round in 1 2 3 4 5 6; do
    root=()
    [ $((round % 2)) = 0 ] || root=(--root dir)
    rm -f "$work/ended"
    { mount.toystore "$m" --seed "$(host 1)" "${root[@]}" 2>&1 | cat >"$work/said"; touch "$work/ended"; } &
    wait_for 20 test -e "$work/ended" || die "the pipe stays open (${root[*]})"
    answers "$m" || die "not mounted: $(cat "$work/said")"
    wait_for 10 umount "$m" || die "umount"
done

mount.toystore "$m" --seed "$(host 1)" <&- >&- 2>&- || fail "a mount with closed streams: status $?"
[ "$(cat "$m/dir/file")" = text ] || fail "a mount with closed streams does not work"
wait_for 10 umount "$m" || die "umount"

for root in dir dir /dir/; do
    mount.toystore "$(host 1)" "$m" -o "root=$root" || fail "root=$root: status $?"
done
[ "$(grep -c " $m " /proc/mounts)" = 1 ] || fail "mounted several times"
refused() {
    mount.toystore "$@" 2>"$work/said"
    [ $? = 32 ] && grep -q already "$work/said" || fail "$*: $(cat "$work/said")"
}
refused "$(host 1)" "$m" -o root=other
refused "$(host 1)" "$m" -o root=dir,ro
refused "$(host 2)" "$m" -o root=dir
refused "$(host 1)" "$m"
