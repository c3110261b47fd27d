#!/usr/bin/env bash
# Two nodes of three are full. Every entry point refuses new data with its error for a full disk,
# whichever node coordinates. Nothing of the refused writes appears once there is space again.
# shellcheck source=tests/system/full/lib.sh
. "$(dirname "$0")/lib.sh"
start_small_cluster 3
keys=(0 1 2 3 4 5 6 7)
make_victims victims
mkdir "$work/m/top" || die "no directory"
for i in "${keys[@]}"; do echo old >"$work/m/top/old$i"; done
sync "$work/m/top"/* "$work/m/top" || die "the files are not stored"
toystore snapshot before >/dev/null || die "no snapshot"
head -c 20000 /dev/urandom >"$work/new"

refuses() { # MESSAGE COMMAND...
    local output
    fill 1 2
    output=$("${@:2}" 2>&1) && die "succeeded: ${*:2}"
    [[ $output =~ $1 ]] || die "${*:2}: $output"
}

for i in "${keys[@]}"; do
    refuses 'No space left' dd if="$work/new" of="$work/m/top/old$i" bs=20000 conv=notrunc,fsync
    refuses 'full|space' toystore put "top/command$i" <"$work/new"
    refuses 507 curl -fsS -T "$work/new" "http://$(host 1):8001/top/http$i"
    refuses 507 s3 1 PUT "/top/s3$i" "@$work/new"
done
delete_victims victims fill 1 2

rm "$work"/d[12]/filler
wait_for 30 toystore put top/later new || die "freed disks refuse data"
wait_for 120 toystore status || die "the cluster does not recover"
[ "$(cd "$work/m/top" && echo *)" = "later ${keys[*]/#/old}" ] || fail "refused files exist: $(ls "$work/m/top")"
for i in "${keys[@]}"; do
    [ "$(toystore get "top/old$i")" = old ] || fail "old$i has a refused write"
    [ "$(cat "$work/m/.toystore/at/before/top/old$i")" = old ] || fail "old$i has changed in the snapshot"
done
