#!/usr/bin/env bash
# The first node's data directory is restored from the time when it was the only node. It has forgotten a put
# that it acknowledged later, so it must not count in a quorum before it has recovered.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
start_cluster 1
stop_node 1
cp -a "$work/d1" "$work/copy"
start_cluster 3
wait_for 30 ts 1 status --wait 5 || die "the cluster does not settle"
stop_node 3
echo late | ts 1 put key || die "two nodes cannot store the key"
stop_node 2
stop_node 1
rm -r "$work/d1"
mv "$work/copy" "$work/d1"

known=$(grep -c "newest has 3 storage" "$work/n1.log")
start_node 3
start_node 1 --seed "$(host 3)"
knows_all() { grep -q "older copy" "$work/n1.log" && [ "$(grep -c "newest has 3 storage" "$work/n1.log")" -gt "$known" ]; }
wait_for 30 knows_all || die "the node does not notice that its directory is an older copy"
for i in 1 3; do
    ts "$i" get --strict key 2>/dev/null
    status=$?
    [ $status = 3 ] || fail "node $i answers with status $status, although no node with the key runs"
done

start_node 2
has_key() { [ "$(ts 1 get --strict key)" = late ]; }
wait_for 60 has_key || fail "the key does not return"
wait_for 60 ts 1 status || fail "the node does not recover"
