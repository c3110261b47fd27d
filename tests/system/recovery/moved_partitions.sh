#!/usr/bin/env bash
# With one copy, a node is rolled back to a time before some of its partitions moved away. When they
# return to it later, it takes them like any new replica, and records no further loss.
# shellcheck source=tests/system/recovery/common.sh
. "$(dirname "$0")/common.sh"

options=(--partitions 32 --replicas 1)
recorded_losses() { ts 1 losses | grep -c " outdated: "; }

start_cluster 2 "${options[@]}"
take_image 1
start_node 3 "${options[@]}"
wait_for 60 settled 1 3 || die "node 3 does not join"
outrun_image 1
kill_node 1
roll_back 1
start_node 1 "${options[@]}" --seed "$(host 2)"
wait_for 60 lists_loss 1 " outdated: " || die "the rollback is not recorded"
wait_for 60 settled 1 3 || die "node 1 does not return"

# A process records such a loss only once.
stop_node 1
start_node 1 "${options[@]}" --seed "$(host 2)"
wait_for 60 settled 1 3 || die "node 1 does not restart"
before=$(recorded_losses)
[ ! -e "$work/d1/KEEP-CHUNKS" ] || fail "the node keeps unknown chunks, although its disk was restored too"
ts 3 leave >"$work/said" 2>&1 || fail "leave: $(cat "$work/said")"
[ "$(recorded_losses)" = "$before" ] || fail "the move has recorded a loss: $(ts 1 losses)"
