#!/usr/bin/env bash
# A node that was rolled back acknowledges writes while the only node that could tell it so is down. When that one
# returns, the later writes stay, and the earlier ones become conflict files. A directory keeps its later name, and
# directories that were moved into each other are a loss that repair undoes.
# shellcheck source=tests/system/recovery/common.sh
. "$(dirname "$0")/common.sh"

large() { yes "$1" | head -c 200000; }
write_version() { # TEXT COMMAND
    start_mount m --seed "$(host 1)"
    printf %s "$1" | dd of="$work/m/small" conv=fsync status=none || die "cannot write $1"
    large "$1" | dd of="$work/m/large" conv=fsync status=none || die "cannot write $1"
    large "$1" | dd of="$work/m/only-$1" conv=fsync status=none || die "cannot write $1"
    (cd "$work/m" && eval "$2" && sync .) || die "cannot run $2"
    umount "$work/m" && wait "${pid_of[m]}"
}

start_cluster 3 --partitions 32
write_version common 'mkdir d A B && echo kept | tee d/file A/file >B/file && large f >f'
stop_node 3
stop_node 1
cp -a "$work/d1" "$work/image1"
start_node 1
wait_for 30 reads 1 small common || die "two nodes do not serve"
write_version first 'mv d d1 && mv f f1 && mv A B/'
stop_node 2
stop_node 1
restore_image 1
start_node 1
start_node 3
wait_for 30 reads 3 small common || die "the rollback is noticed too early"
write_version second 'mv d d2 && mv f f2 && mv B A/'

start_node 2
wait_for 60 lists_loss 2 "moved into each other" || fail "the cycle is not reported"
is_merged() { for i in 1 2 3; do has_recovered $i || return; done && ! status_says 2 "after a merge"; }
wait_for 60 is_merged || fail "the merge does not end"
ts 2 losses | grep '\.toystore/\|large' && fail "the loss lists keys, or files that are intact"
start_mount m --seed "$(host 2)"
[ "$(cat "$work/m/small")" = second ] || fail "the last write of the small file is lost"
[ "$(cat "$work/m/.toystore/conflicts/small"/*)" = first ] || fail "the earlier write is no conflict file"
large second | cmp - "$work/m/large" || fail "the last write of the large file is lost"
large first | cmp - "$work/m/.toystore/conflicts/large"/* || fail "the earlier large version is no conflict file"
[ -e "$work/m/d1" ] && fail "the directory has both names"
[ "$(cat "$work/m/d2/file")" = kept ] || fail "the directory lacks its later name"
rm "$work/m/f2" || fail "cannot remove one name of the file"
ts 2 repair >/dev/null || fail "the repair leaves damage"
large f | cmp - "$work/m/f1" || fail "the file has gone with one of its names"
[ "$(find "$work/m/lost+found" -name file -exec cat {} +)" = $'kept\nkept' ] || fail "the cycle is not in lost+found"
for version in common first second; do
    large $version | cmp - "$work/m/only-$version" || fail "the file of the history \"$version\" is lost"
done
ts 2 losses --acknowledge "$(ts 2 losses --json | json_number last)" || fail "cannot acknowledge the loss"
wait_for 60 ts 2 status || fail "the cluster is not well afterwards"
