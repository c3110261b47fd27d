#!/usr/bin/env bash
# A mirror's run goes on while nodes join, leave and die in both clusters, and while the receiver's
# cluster is restarted. Nodes 1 to 4 are the source, and nodes 5 to 8 the receiver.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"

start_far() { start_node "$1" --seed "$(host 5)" --seed "$(host 6)" --partitions 64 --expect 3; }
mirror() { ts 1 mirror tree --state "$work/state" "$@" -- toystore --node "$(host 5)" receive tree; }
is_sending() { ts 1 history 2>/dev/null | grep -q 'mirror-tree-.*\.sending'; }
has_snapshots() { ts "$1" snapshot probe >/dev/null && ts "$1" snapshot --release probe; }

write_round() { # NUMBER
    local i
    mkdir -p "$work/near/tree/round$1"
    head -c 3000000 /dev/urandom >"$work/near/tree/round$1/large"
    for i in {1..20}; do echo "$1 $i" >"$work/near/tree/round$1/small$i"; done
}

# Waits for the run in the background. Status 3 asks for a repetition; any other failure is a fault.
finish_and_compare() { # WHEN
    wait "$run"
    local status=$?
    [ "$status" = 0 ] || [ "$status" = 3 ] || die "the run ends with $status $1"
    [ "$status" = 0 ] || wait_for 120 mirror || die "no repeated run succeeds $1"
    diff -r "$work/near/tree" "$work/far/tree" || die "the trees differ $1"
}

has_begun() { is_sending || ! kill -0 "$run"; } # on a slow machine, the whole run may be missed

start_run() {
    mirror --bwlimit 1M &
    run=$!
    wait_for 150 has_begun || die "the run does not start"
}

for i in 5 6 7; do start_far "$i"; done
start_cluster 3 --partitions 64
wait_for 60 settled 5 3 || die "the receiver's cluster does not come up"
start_mount near --seed "$(host 1)" --host 127.0.0.51
start_mount far --seed "$(host 5)" --host 127.0.0.52
for i in 1 5; do wait_for 60 has_snapshots "$i" || die "node $i takes no snapshots"; done

write_round 1
start_run
start_node 4
start_far 8
finish_and_compare "during a join"
for i in 1 5; do wait_for 120 settled "$i" 4 || die "node $i is not settled"; done

write_round 2
mv "$work/near/tree/round1" "$work/near/tree/round2/moved"
start_run
kill_node 3
ts 7 leave >/dev/null || die "node 7 cannot leave"
finish_and_compare "while a node is down and another leaves"
stop_node 7
start_node 3 # while it is down, each snapshot takes seconds
wait_for 120 ts 1 status || die "node 3 does not come back"

write_round 3
start_run
for i in 5 6 8; do kill_node "$i"; done
for i in 5 6 8; do start_far "$i"; done
finish_and_compare "after a restart of the receiver's cluster"
