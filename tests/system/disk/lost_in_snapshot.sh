#!/usr/bin/env bash
# A chunk that only a snapshot contains, and of which every copy is corrupt, is reported as a loss.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/system/disk/bodies.sh
. "$(dirname "$0")/bodies.sh"
start_cluster 2 --partitions 16
head -c 200000 /dev/urandom >"$work/value"
ts 1 put dir/old <"$work/value" || die "put"
ts 1 snapshot before >/dev/null || die "snapshot"
ts 1 rm dir/old || die "rm"
is_deleted() { [ "$(ts "$1" status --json | json_number deleted_chunks_kept)" = 1 ]; }
for i in 1 2; do
    wait_for 60 is_deleted $i || die "node $i does not keep the chunk for the snapshot"
    stored[i]=$(bodies "$work/d$i" | head -n 1)
done
kill -STOP "${pid_of[1]}" # or it might repair its copy from the other one in between
for i in 1 2; do damage_body "${stored[i]}"; done
kill -CONT "${pid_of[1]}"

said=$(ts 1 repair 2>&1) && fail "repair exits with 0"
grep -q "toystore losses" <<<"$said" || fail "repair does not mention the loss: $said"
# A node that finds the loss after the other has shared it only refers to that report.
report="error: data lost: dir/old: .*only snapshots"
for i in 1 2; do
    wait_for 60 grep -q -e "$report" -e "/old too; its loss was reported before" "$work/n$i.log" || fail "no log line at node $i"
done
grep -q "$report" "$work"/n[12].log || fail "no node logs the loss"
is_delivered() { ! ts 1 status 2>&1 | grep "has yet to record"; }
wait_for 30 is_delivered || fail "the loss is not delivered"
[ "$(ts 2 losses 2>/dev/null | grep -c '^    dir/old$')" = 1 ] || fail "not listed once: $(ts 2 losses)"
ts 2 status >/dev/null && fail "all is well"
acknowledge_losses 1
said=$(ts 1 repair 2>&1) && fail "the next repair exits with 0"
grep -q "dir/old: lost" <<<"$said" || fail "the next repair does not name the file: $said"
ts 2 status --wait 30 >/dev/null || fail "the warning stays after its acknowledgement"
