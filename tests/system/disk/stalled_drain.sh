#!/usr/bin/env bash
# A drain pauses for the snapshots only while they are on. A forced removal does not wait for a
# stalled drain if another node has the chunks.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/system/disk/bodies.sh
. "$(dirname "$0")/bodies.sh"

says() { ts 1 status 2>&1 | grep "$1"; }
has_bodies() { [ "$(count_bodies "$1")" = "$2" ]; }
remove_n3() { timeout 30 toystore --node "$(host 1)" remove n3 --force 2>&1; }
is_dead() { ts 1 members | grep "n3 .*dead"; }

mkdir "$work/small"
mount -t tmpfs -o size=100m tmpfs "$work/small" || die "no tmpfs"
start_node 1 --disk "$work/large" --partitions 16
wait_for 20 settled 1 1 || die "node 1 does not come up"
start_node 2
start_node 3
for i in 1 2 3; do wait_for 60 settled "$i" 3 || die "node $i is not in the layout"; done
head -c 16M /dev/urandom | ts 2 put file || die "put: status $?"
for disk in large d2 d3; do wait_for 60 has_bodies "$work/$disk" 16 || die "$disk lacks chunks"; done

stop_node 1
fallocate -l 84M "$work/small/other"
start_node 1 --disk "$work/small/disk" --seed "$(host 2)"
wait_for 60 says "cannot drain.* 89 % full" || die "the drain does not pause for the snapshots"
paused=$(count_bodies "$work/small/disk")
ts 1 config history off || die "history stays on"
wait_for 60 says "cannot drain.* 95 % full" || fail "the drain still spares snapshots that are off"
[ "$(count_bodies "$work/small/disk")" -gt "$paused" ] || fail "the drain has not continued"

kill_node 3
wait_for 30 is_dead || die "n3 is not found dead"
said=$(remove_n3)
status=$?
[ $status != 124 ] || fail "remove --force waits for the drain: $said"
[ $status = 0 ] || fail "remove --force: status $status: $said"

warning_raised 1 drain_stalled
rm "$work/small/other"
warning_ended 1 drain_stalled
