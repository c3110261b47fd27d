#!/usr/bin/env bash
# `toystore config quorum` makes all nodes, mounts and commands strict, also after a restart without a quorum.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
start_cluster 5
start_mount early --seed "$(host 1)" --host "$(host 101)" -o timeout=2

# A file of which node 1 has a replica, and whose other replicas are not node 2.
for number in {1..200}; do
    key=key$number
    replicas=$(ts 1 --json locate "$key" | grep -o '"n[0-9]"' | head -n 3)
    [[ $replicas == *'"n1"'* && $replicas != *'"n2"'* ]] && break
done
ts 1 put "$key" old || die "put"

[ "$(ts 2 config quorum)" = "quorum sloppy" ] || fail "the default is $(ts 2 config quorum)"
ts 1 config quorum on
[ $? = 2 ] || fail "a value other than strict and sloppy is no usage error"
said=$(ts 3 config quorum strict 2>&1) || fail "config quorum strict: status $?"
[ -z "$said" ] || fail "config quorum strict says: $said"
ts 4 config | grep -qx "quorum strict" || fail "config does not list the setting"
ts 5 status | grep -Eq '^quorum +strict$' || fail "status does not show the setting"
ts 1 log | grep -q "set quorum to strict" || fail "the log lacks the change"

for node in 1 2 3 4 5; do kill_node $node; done
start_node 1
start_node 2
follows() { [ "$(ts "$1" --json config quorum | tr -d ' \n')" = '{"quorum":"strict"}' ]; }
wait_for 30 follows 1 && wait_for 30 follows 2 || fail "the setting is unknown without a quorum"
start_mount late --seed "$(host 2)" --host "$(host 102)" -o timeout=2
ts 2 get "$key" &
pid_of[get]=$!
for mount in late early; do
    cat "$work/$mount/$key" && fail "the mount $mount reads without a quorum"
done
wait "${pid_of[get]}"
[ $? = 3 ] || fail "a command reads without a quorum"
unset "pid_of[get]"
ts 1 config quorum sloppy
[ $? = 3 ] && follows 1 || fail "a minority changes the setting"

start_node 3
start_node 4
wait_for 30 ts 1 config quorum sloppy || fail "a majority cannot change the setting"
ts 1 config quorum sloppy 2>&1 | grep -q "1 member has not confirmed" || fail "the node that is down is not mentioned"
kill_node 3
kill_node 4
reads() { [ "$(cat "$work/late/$key")" = old ]; }
wait_for 30 reads || fail "the mount stays strict"
