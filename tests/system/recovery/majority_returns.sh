#!/usr/bin/env bash
# All machines crash, and one never returns. The other two serve again without a command, whichever recovers first.
# One that has crashed alone waits, and status says for which node.
# shellcheck source=tests/system/recovery/common.sh
. "$(dirname "$0")/common.sh"

start_cluster 3 --partitions 32
ts 1 put key 0 || die "cannot put"
kill -STOP "${pid_of[@]}" # so that none outlives another
for i in 1 2 3; do crash "$i"; done
for round in 1 2 3; do
    first=$((round % 2 + 1))
    start_node "$first" --seed "$(host 3)"
    wait_for 20 status_says "$first" "n$first has lost recent writes.* while n[123] is down" ||
        fail "status does not say why node $first waits"
    start_node $((3 - first)) --seed "$(host 3)"
    for i in 1 2; do wait_for 30 has_recovered "$i" || die "node $i does not recover in round $round"; done
    wait_for 20 reads 2 key $((round - 1)) || fail "the key is lost in round $round"
    wait_for 20 ts 1 put key "$round" || die "two nodes take no writes in round $round"
    [ "$round" = 3 ] || { crash 1 && crash 2; }
done

crash 2
start_node 2
wait_for 20 status_says 1 "n2 has lost recent writes.* while n3 is down" || fail "a node that crashed alone does not wait"
start_node 3
wait_for 30 ts 1 status || fail "the cluster does not become healthy"
reads 3 key 3 || fail "the last write is lost"
