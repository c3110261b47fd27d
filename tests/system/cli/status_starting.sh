#!/usr/bin/env bash
# status --wait outlasts a node that accepts connections before it serves, and one that restarts during the wait.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
start_cluster 2 --partitions 16

# A starting node waits for the Hello of each member, so a paused member prolongs its start.
stop_node 1
kill -STOP "${pid_of[2]}"
ts 1 status --wait 120 >"$work/status.log" 2>&1 &
waiter=$!
start_node 1
names_the_start() { ts 1 status 2>&1 | grep "^toystore: $(host 1):3001: this node is still reading"; }
wait_for 10 names_the_start || fail "status does not say that the node is starting"
wait_for 30 ts 1 members || die "node 1 does not start"
kill -0 $waiter || die "status does not wait for a starting node"

is_connected() { ss -tnpH state established | grep '"toystore"'; }
wait_for 30 is_connected || die "status does not connect"
stop_node 1
start_node 1
kill -CONT "${pid_of[2]}"
wait $waiter || fail "status --wait exits with $?"
