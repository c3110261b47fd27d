#!/usr/bin/env bash
# "Can fail" means that reads and writes go on. With two nodes, or two copies, no node can fail,
# although the data survives the loss of one. The command, the route and the metrics give both numbers.
# shellcheck source=/dev/null
. "$(dirname "$0")/common.sh"
: "${work:?}"
summary_ends() { ts 1 status --json | grep "all is well; $1\""; }
none_can_fail='0 more nodes can fail, but data survives the loss of 1'

for i in 1 2; do start_node "$i" --http "$(host "$i"):8001"; done
for i in 1 2; do wait_for 60 settled "$i" 2 || die "node $i is not in the cluster"; done
come_to_agree "well 0/1" 1 2
wait_for 30 summary_ends "$none_can_fail" || fail "the summary of two nodes"

start_node 3 --http "$(host 3):8001"
come_to_agree "well 1" 1 2 3
wait_for 30 summary_ends "1 more node can fail" || fail "the summary of three nodes"

ts 1 config copies 2 >/dev/null || die "cannot set two copies"
come_to_agree "well 0/1" 1 2 3
wait_for 30 summary_ends "$none_can_fail" || fail "the summary of two copies"
