#!/usr/bin/env bash
# A node that was rolled back acknowledges writes while the only node that could tell it so is down. When that one
# returns, the later writes stay, and the earlier ones become conflict files or, for a large file, a recorded loss.
# shellcheck source=tests/system/recovery/common.sh
. "$(dirname "$0")/common.sh"

large() { yes "$1" | head -c 200000; }
write_version() { # TEXT
    start_mount m --seed "$(host 1)"
    printf %s "$1" | dd of="$work/m/small" conv=fsync status=none || die "cannot write $1"
    large "$1" | dd of="$work/m/large" conv=fsync status=none || die "cannot write $1"
    large "$1" | dd of="$work/m/only-$1" conv=fsync status=none || die "cannot write $1"
    umount "$work/m" && wait "${pid_of[m]}"
}

start_cluster 3 --partitions 32
write_version common
stop_node 3
stop_node 1
cp -a "$work/d1" "$work/image1"
start_node 1
wait_for 30 reads 1 small common || die "two nodes do not serve"
write_version first
stop_node 2
stop_node 1
restore_image 1
start_node 1
start_node 3
wait_for 30 reads 3 small common || die "the rollback is noticed too early"
write_version second

start_node 2
wait_for 60 lists_loss 2 "large" || fail "the loss of the first large version is not recorded"
start_mount m --seed "$(host 2)"
[ "$(cat "$work/m/small")" = second ] || fail "the last write of the small file is lost"
[ "$(cat "$work/m/.toystore/conflicts/small"/*)" = first ] || fail "the earlier write is no conflict file"
large second | cmp - "$work/m/large" || fail "the last write of the large file is lost"
for version in common first second; do
    large $version | cmp - "$work/m/only-$version" || fail "the file of the history \"$version\" is lost"
done
ts 2 losses --acknowledge "$(ts 2 losses --json | json_number last)" || fail "cannot acknowledge the loss"
wait_for 60 ts 2 status || fail "the cluster is not well afterwards"
