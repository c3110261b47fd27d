#!/usr/bin/env bash
# A copy of a data directory whose node goes on elsewhere stops by itself, says why, and keeps its
# data (protocol/rollbacks.md#detecting-a-rollback).
. "$(dirname "$0")/../lib.sh"

# Of a node alone: nobody else can say which is the copy. Who is told to join stops, and keeps its data.
start_node 1
wait_for 20 settled 1 1 || die "node 1 does not come up"
ts 1 put k first
stop_node 1
cp -r "$work/d1" "$work/d2"
start_node 1
start_node 2
ends() { ! kill -0 "${pid_of[2]}" 2>/dev/null; }
wait_for 20 ends || die "the copy of a lone node goes on"
grep -q "same data directory as this one, which must be a copy" "$work/n2.log" || fail "it does not say why"
[ "$(ts 1 get k)" = first ] || fail "the original has lost a key"
stop_node 1 || fail "the original has not ended well"
rm -r "$work/d1" "$work/d2"

start_cluster 3
put_keys 1 k 20
stop_node 3 || fail "a node that was told to stop did not end well"
cp -r "$work/d3" "$work/d4"
start_node 3
wait_for 20 settled 3 3 || die "node 3 does not come back"

members() { ts 1 members --json | grep -o '"name"' | wc -l; }
node_gone() { ! kill -0 "${pid_of[$1]}" 2>/dev/null; }

start_node 4
wait_for 20 node_gone 4 || die "the copy goes on"
grep -q "already runs at $(host 3)" "$work/n4.log" || fail "the copy does not say why it stopped"
[ "$(members)" = 3 ] || fail "the copy became a member"
check_keys 3 k 20 || fail "the first lost something"

rm -r "$work/d4"
start_node 4
wait_for 30 settled 4 4 || die "the emptied directory is not taken in"
[ "$(members)" = 4 ] || fail "the emptied directory has not become a member of its own"
check_keys 4 k 20 || fail "keys are missing at the new member"
