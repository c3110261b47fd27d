#!/usr/bin/env bash
# A data directory is rolled back in place while the only other copy of a write is down. The node learns that from the
# third node, serves nothing old, and waits. If the other copy is lost for good, --accept-loss ends the wait.
# shellcheck source=tests/system/recovery/common.sh
. "$(dirname "$0")/common.sh"

start_cluster 3 --partitions 32
ts 1 put key old || die "cannot put"
take_image 1
outrun_image 1
stop_node 3
ts 1 put key new || die "two nodes cannot put"
kill_node 1
kill_node 2

starts_behind() {
    roll_back 1
    start_node 1 --seed "$(host 3)"
    wait_for 20 status_says 3 "n1 was set back to an older state.* while n2 is down" || die "status does not say why n1 waits"
    for i in 1 3; do
        ts "$i" get --strict key
        [ $? = 3 ] || fail "node $i answers, although no node with the last write runs"
    done
}
start_node 3
starts_behind
ts 3 remove n2 --force --no-wait && die "the node with the only copy is removed without --accept-loss"
start_node 2
wait_for 60 ts 1 status || fail "the node does not recover, or reports a loss"
reads 1 key new || fail "the last write is lost"

kill_node 1
kill_node 2
starts_behind
start_node 4 --seed "$(host 3)"
ts 3 replace n2 n4 --force --accept-loss || die "the remedy that status names fails"
wait_for 30 reads 1 key new || fail "the survivors do not serve what node 3 has"
wait_for 30 lists_loss 1 " accepted: " || fail "the loss is not recorded"
