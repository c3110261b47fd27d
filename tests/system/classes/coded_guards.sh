#!/usr/bin/env bash
# While a 3+2 stripe shrinks from five nodes to three, status says how many more nodes the data can
# lose. When one of the last three is stopped, status admits that coded reads fail, and neither a
# node nor a mount removes it without --accept-loss.
# shellcheck source=tests/system/classes/common.sh
. "$(dirname "$0")/common.sh"

can_lose() { # REPLICATED CODED
    local report
    report=$(toystore status --json 2>/dev/null)
    [ "$(json_number can_lose_replicated <<<"$report") $(json_number can_lose_coded <<<"$report")" = "$1 $2" ]
}
status_has() { grep -q "$1" <<<"$(toystore status 2>&1)"; }
expect() { wait_for 60 "$@" || die "not $*: $(toystore status 2>&1)"; }
stores_shards() { toystore put archive/file <"$work/data" && has_cost archive 160 175; }

start_cluster 5 "${options[@]}"
says 0 "any 2 nodes" config stripe 3
wait_for 120 settled 1 5 || die "the stripe does not settle"
toystore put archive/small x || die "put: status $?"
says 0 "" class archive coded
random_file data $((4 * MIB))
expect stores_shards
expect can_lose 1 2
expect status_has '^can_lose_coded  *2$'

kill_node 5
expect can_lose 0 1
expect status_has 'replicated data can lose 0 more nodes, and coded data 1$'
says 0 "" remove n5 --force
expect can_lose 1 1
kill_node 4
says 0 "" remove n4 --force
expect can_lose 1 0

start_mount m --seed "$(host 1)" --host "$(host 50)" --rpc-port 3700
stop_node 3
expect status_has '2 of 3 nodes, .*, reads of coded data fail$'
says 1 "reads of coded data fail" --node "$(host 50):3700" status
says 1 "needs 3 shards" remove n3 --force
says 1 "needs 3 shards" replace n3 n2 --force
says 1 "needs 3 shards" --node "$(host 50):3700" remove n3 --force
start_node 3 "${options[@]}"
expect can_lose 1 0
holds data archive/file

# Without coded chunks, a stripe that lacks nodes makes no read fail.
keep_no_snapshots "$(host 1)"
says 0 "" rm archive/file
has_no_coded_chunks() { [ "$(ts "$1" status --json 2>/dev/null | json_number coded_chunks)" = 0 ]; }
for i in 1 2 3; do wait_for 90 has_no_coded_chunks "$i" || die "n$i keeps coded chunks"; done
stop_node 3
expect status_has 'n3 does not answer'
status_has 'reads of coded data fail' && fail "reads fail without coded data"
exit 0
