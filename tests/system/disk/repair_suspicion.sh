#!/usr/bin/env bash
# toystore repair outlasts a short time in which the storage nodes take one of them for unreachable or dead, and the
# restart of a node. Neither begins a scrub again.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
start_cluster 3
put_keys 1 key 5

# Separates node 3 from the other nodes. The command connects from 127.0.0.1, and still reaches all three.
partition() { # add|del [SELECTOR...]
    local i
    for i in 1 2; do
        echo "rule $1 priority 1 from $(host 3) to $(host $i) ${*:2} blackhole"
        echo "rule $1 priority 1 from $(host $i) to $(host 3) ${*:2} blackhole"
    done | ip -batch - || die "ip rule $*"
}
{ ip rule add priority 2 table local && ip rule del priority 0; } || die "cannot put rules before the local table"

is_dead() { ts 1 members --json | tr -d ' \n' | grep -q '"name":"n3",[^}]*"state":"dead"'; }
start_repair() {
    : >"$work/repair.log"
    toystore --node "$(host 1)" repair >>"$work/repair.log" 2>&1 &
    repair=$! pid_of[repair]=$!
}
waits_or_has_ended() { grep -E -- "$1" "$work/repair.log" || ! kill -0 "$repair"; }
# Ends the partition once the command says that it waits, and expects a complete repair.
heal_when() { # PATTERN CASE [SELECTOR...]
    wait_for 90 waits_or_has_ended "$1" || fail "$2: the command neither waits nor ends"
    partition del "${@:3}"
    wait "$repair" || fail "$2: status $?: $(cat "$work/repair.log")"
    [ "$(grep -c '1024 partitions compared, 0 wait' "$work/repair.log")" = 3 ] || fail "$2: $(cat "$work/repair.log")"
    ts 1 status --wait 60 >/dev/null || die "$2: the cluster does not recover"
}

partition add
wait_for 30 is_dead || die "node 3 is not found dead"
start_repair
heal_when "n3 does not answer; waiting" "dead before the repair"

# Gossip uses UDP, so node 3 stays alive.
count_rounds() { cat "$work"/n[123].log | grep -c "starting a round of repair"; }
rounds=$(count_rounds)
partition add ipproto tcp
start_repair
heal_when "cannot reach another replica; waiting" "unreachable during the repair" ipproto tcp

# The partition keeps the repair from ending before the node that the command was given has restarted.
partition add ipproto tcp
start_repair
wait_for 90 waits_or_has_ended "to compare" || fail "the command does not wait for the comparisons"
kill_node 1
start_node 1
heal_when "to compare" "restarted during the repair" ipproto tcp
[ "$(count_rounds)" = $((rounds + 6)) ] || fail "two repairs have begun $(($(count_rounds) - rounds)) rounds"

# The command is paused while a second one sees the rounds to their end, so that only its final check is left.
have_begun() { [ "$(count_rounds)" -ge "$1" ]; }
rounds=$(count_rounds)
start_repair
wait_for 30 have_begun $((rounds + 3)) || die "the repair does not begin"
kill -STOP "$repair"
ts 1 repair >/dev/null || die "a second repair fails"
partition add
wait_for 30 is_dead || die "node 3 is not found dead"
kill -CONT "$repair"
heal_when "checking again" "dead during the final check"
