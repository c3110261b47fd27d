#!/usr/bin/env bash
# A removal that waits for a second dead node names that node.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"

start_cluster 5 --partitions 64
put_keys 1 k 10
kill_node 4
kill_node 5
wait_for 60 ts 1 remove n4 --force --accept-loss --no-wait || die "n4 cannot be removed"
names_n5() { grep -q 'n5 does not answer; start it' <<<"$(ts 1 status --wait 1 2>&1)"; }
wait_for 60 names_n5 || fail "the wait does not name n5: $(ts 1 status --wait 1 2>&1)"
