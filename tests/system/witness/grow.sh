#!/usr/bin/env bash
# Under load, two nodes become two and a witness, then three, and then two and a witness again. The
# witness stores no large file, and no node can change its role.
# shellcheck source=tests/system/witness/common.sh
. "$(dirname "$0")/common.sh"

start_cluster 2 "${options[@]}" --replicas 2
stops_writes() { ts 1 status --json | grep "0 more nodes can fail, but data survives the loss of 1"; }
wait_for 30 stops_writes || fail "two nodes claim that one can fail"
start_mount m --seed "$(host 1)" --seed "$(host 2)"
write_or_fail first 3000
begin_load

start_member 3
await_status 1 "the witness is on standby.*run toystore config copies 3"
ts 1 config copies 3 >/dev/null || fail "config copies 3"
await_well
write_or_fail second 3000
ts 1 members | grep -qE "^n3 .* witness" || fail "members: $(ts 1 members)"
[ "$(packs_kib 3)" = 0 ] || fail "the witness has $(packs_kib 3) KiB of bodies"
is_refused 1 "a witness cannot store shards" 1 config stripe 2

echo "three data nodes"
start_member 4
await_well 1 "3 of 3 data nodes and a witness on standby, 3 copies"
ts 1 ring | grep -q standby || fail "ring: $(ts 1 ring)"

echo "and back; the node is killed as soon as it has left"
ts 2 leave </dev/null 2>"$work/said" >/dev/null || fail "leave"
kill_node 2
! status_says 1 "n2 does not answer; check" || fail "status misses a decommissioned node"
! grep -q "writes will stop" "$work/said" || fail "leave warns: $(cat "$work/said")"
is_dead() { ts 1 members | grep -E "^n2 .* dead"; }
wait_for 30 is_dead || fail "n2 is not dead"
await_well
end_load
wait_for 60 ts 1 repair || fail "repair misses a decommissioned node"
ts 1 check >"$work/said" 2>&1 || fail "check: $(cat "$work/said")"
[ "$(packs_kib 3)" = 0 ] || fail "the witness has $(packs_kib 3) KiB of bodies"
rm "$work"/ended-process.*

echo "roles"
stop_node 3
start_node 3
wait "${pid_of[3]}" && fail "a witness starts as a data node"
grep -q "belongs to a witness.*with --witness" "$work/n3.log" || fail "no reason at the witness"
start_member 3
stop_node 4
start_node 4 --witness
wait "${pid_of[4]}" && fail "a data node starts as a witness"
grep -q "belongs to a data node.*without --witness" "$work/n4.log" || fail "no reason at the data node"
verify_all 1
start_member 4
await_well
timeout 60 toystored --data "$work/alone" --host "$(host 9)" --witness 2>&1 | grep -q "cannot create a cluster" ||
    fail "a witness creates a cluster"
