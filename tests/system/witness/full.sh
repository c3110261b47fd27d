#!/usr/bin/env bash
# A full data node fails large writes. A full witness fails nothing, until a data node is down too.
# shellcheck source=tests/system/witness/common.sh
. "$(dirname "$0")/common.sh"

for i in 2 3; do
    mkdir "$work/d$i"
    mount -t tmpfs -o size=160m tmpfs "$work/d$i" || die "no tmpfs"
done
# fill I KIB: leaves so much free.
fill() { fallocate -l "$(($(df -k --output=avail "$work/d$1" | tail -n 1) - $2))K" "$work/d$1/filler"; }
has_no_space() { write_file "$@" 2>&1 | grep "No space left"; }

start_two_and_a_witness
for round in 1 2 3; do
    for n in $(seq 20); do write_or_fail "small$n" 30; done
    ts 1 snapshot "round$round" >/dev/null || fail "snapshot"
done

fill 2 2048
await_status 1 "the disk of n2 is full"
has_no_space refused 8000 >/dev/null || fail "a large write succeeds beside a full data node"
rm -f "$work/d2/filler" "$m/refused" "$work/expected/refused"
await_well

fill 3 16384
await_status 1 "the witness n3 is over 85 % full"
rm "$work/d3/filler"
fill 3 2048
await_status 1 "the witness n3 is full: writes stop if a data node fails"
says_none_can_fail() { ts 1 status --json | grep "; 0 more nodes can fail"; }
wait_for 30 says_none_can_fail || fail "a node can fail beside a full witness"
status_says 1 "reads and writes go on" >/dev/null || fail "status: $(status_says 1 .)"
! status_says 1 "(9[0-9]|100) % full," >/dev/null || [ "$(df --output=pcent "$work" | tr -dc 0-9)" -ge 85 ] ||
    fail "the percentage includes the witness"
write_or_fail large 4000
write_or_fail small1 30

kill_node 2
await_status 1 "n2 does not answer"
# Until the mount or n1 knows of both faults, the witness takes a write from its reserve.
for attempt in $(seq 20); do
    write_file "late$attempt" 30 2>"$work/said" || break
done
grep -q "No space left" "$work/said" || fail "no ENOSPC with a full witness and a node down: $(cat "$work/said")"
rm "$work/expected/late$attempt"
verify_all 1

# Without any space on the witness, a deletion still works.
for n in $(seq 5); do write_or_fail "doomed$n" 0; done
rm "$work"/expected/doomed*
rm "$m/doomed1" || fail "a full witness prevents a deletion"
sync "$m" 2>"$work/said" || grep -q "No space left" "$work/said" || fail "$(cat "$work/said")"
cat /dev/zero >>"$work/d3/filler" 2>/dev/null
for n in $(seq 5000); do
    ts 1 put "tiny$n" x 2>"$work/said" || break
done
grep -qi "space\|full" "$work/said" || fail "no ENOSPC without any space on the witness: $(cat "$work/said")"
for n in 2 3 4 5; do
    { rm "$m/doomed$n" && sync "$m"; } 2>"$work/said" || fail "a deletion: $(cat "$work/said")"
done
warning_raised 1 witness_full
rm "$work/d3/filler"
warning_ended 1 witness_full
start_member 2
await_well
! grep -h "expired early" "$work/n3.log" || fail "the witness has expired snapshots"
verify_all 2
