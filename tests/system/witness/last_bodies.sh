#!/usr/bin/env bash
# One data node leaves the ring while the other is lost for good, so only the witness remains. The node
# that has left keeps the last bodies until a data node has them.
# shellcheck source=tests/system/witness/common.sh
. "$(dirname "$0")/common.sh"

start_two_and_a_witness
write_or_fail large 3000
write_or_fail small 8
await_well

# A rebalance lasts at least 2 s, in which n2 dies.
toystore --node "$(host 3):3001" remove n1 >"$work/removal" 2>&1 &
pid_of[removal]=$!
wait_for 60 grep -q "removed from the layout" "$work/n1.log" || die "n1 stays: $(cat "$work/removal")"
kill_node 2
rm -r "$work/d2" "$work"/ended-process.*
await_status 3 "n2 (is down|does not answer)"
toystore --node "$(host 3):3001" remove n2 --force >"$work/forced" 2>&1 &
pid_of[forced]=$!

await_status 3 "n1 .*it waits for"
for name in removal forced; do
    wait_for 30 grep -q "add a data node" "$work/$name" || fail "the command says: $(cat "$work/$name")"
done

start_member 4
for name in removal forced; do
    wait "${pid_of[$name]}" || fail "the command fails: $(cat "$work/$name")"
    unset "pid_of[$name]"
done
stop_node 1
verify_all 4
