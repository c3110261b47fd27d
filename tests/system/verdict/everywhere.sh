#!/usr/bin/env bash
# The command, the route .toystore/cluster and the metrics give one verdict, from every node and mount:
# with a dead disk on one node, and with a node that is stalled. A scrape does not wait for that node.
# shellcheck source=/dev/null
. "$(dirname "$0")/common.sh"
: "${work:?}"
declare -A pid_of
get() { curl -sf -m 30 "http://$(host "$1"):8001/.toystore/$2"; }
route() { get "$1" cluster | python3 -c 'import json, sys; v = json.load(sys.stdin); print(eval(sys.argv[1]))' "$2"; }

for i in 1 2 3; do
    mkdir "$work/a$i" "$work/b$i"
    start_node "$i" --disk "$work/a$i" --disk "$work/b$i" --http "$(host "$i"):8001"
done
for i in 1 2 3; do wait_for 60 settled "$i" 3 || die "node $i is not in the cluster"; done
start_mount m --name m --seed "$(host 1)" --host "$(host 9)" --http "$(host 9):8001"
head -c 3M /dev/urandom | ts 1 put big || die "cannot write"
come_to_agree "well 1" 1 2 3 9
[ "$(route 9 '[(m["name"], m["health"]) for m in v["members"]]')" = \
    "[('m', 'well'), ('n1', 'well'), ('n2', 'well'), ('n3', 'well')]" ] || fail "members: $(get 9 cluster)"
ts 1 snapshot before >/dev/null || fail "no snapshot"
[ "$(route 3 'v["snapshots"]["named"][0]["name"]')" = before ] || fail "snapshots: $(get 3 cluster)"

# ---- a disk of another node ----
stop_node 2
mv "$work/a2" "$work/a2.away" && mv "$work/b2" "$work/b2.away" && mkdir "$work/a2" "$work/b2"
start_node 2 --disk "$work/a2" --disk "$work/b2" --http "$(host 2):8001"
warning_raised 1 disk_absent
come_to_agree "warning 1 disk_absent:n2" 1 2 3 9
[ "$(route 1 'v["warnings"][0]["remedy"][:18]')" = "mount or reconnect" ] || fail "remedy: $(get 1 cluster)"
[ "$(get 1 health)" = well ] || fail "the health route of n1 is not about n1: $(get 1 health)"
get 1 metrics | grep '^toystore_trouble{' && fail "the per-node metrics of n1 are not about n1"
stop_node 2
rm -r "$work/a2" "$work/b2" && mv "$work/a2.away" "$work/a2" && mv "$work/b2.away" "$work/b2"
start_node 2 --disk "$work/a2" --disk "$work/b2" --http "$(host 2):8001"
warning_ended 1 disk_absent
come_to_agree "well 1" 1 2 3 9

# ---- a stalled node is unknown ----
kill -STOP "${pid_of[3]}"
get 1 cluster >"$work/first"
python3 - "$work/first" <<'PYTHON' || fail "with a stalled node: $(cat "$work/first")"
import json, sys
verdict = json.load(open(sys.argv[1]))
n3 = next(member for member in verdict["members"] if member["name"] == "n3")
assert not verdict["healthy"] and verdict["nodes_up"] == 2 and verdict["tolerance"]["can_fail"] == 0
assert n3["health"] == "unknown" and n3["disks"] is None
PYTHON
come_to_agree "warning 0 member_absent:n3" 1 2 9
kill -CONT "${pid_of[3]}"
come_to_agree "well 1" 1 2 3 9

# ---- a mount that does not answer is advisory ----
kill -STOP "${pid_of[m]}"
says 0 '^toystore: m is a client that does not answer' >/dev/null || fail "a stalled mount: $(cat "$work/said")"
kill -CONT "${pid_of[m]}"

# ---- a scrape does not wait the 5 s for a stalled node that slow gossip takes to be alive ----
for i in 5 6; do start_node "$i" --seed "$(host 5)" --partitions 16 --probe-interval 3000 --http "$(host "$i"):8001"; done
come_to_agree "well 0/1" 5 6
sleep 5 # the verdict becomes too old to be reused
kill -STOP "${pid_of[6]}"
get 5 metrics >"$work/scrape"
grep -q '^toystore_keys ' "$work/scrape" || fail "the scrape fails"
! grep -x 'toystore_cluster_healthy 0' "$work/scrape" || fail "the scrape has waited for the new verdict"
is_unhealthy() { get 5 metrics | grep -x 'toystore_cluster_healthy 0'; }
wait_for 60 is_unhealthy || fail "the metrics keep the verdict from before the stall"
exit 0
