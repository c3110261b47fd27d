#!/usr/bin/env bash
# Any one of the three machines can fail without a failed request. After a second failure, only the
# data that had one copy is unavailable, and no command destroys it unasked.
# shellcheck source=tests/system/witness/common.sh
. "$(dirname "$0")/common.sh"

start_two_and_a_witness
ratio=$((100 * $(df -B1 --output=size "$m" | tail -n 1) / $(ts 1 status --json | json_number disk_bytes)))
((ratio > 90 && ratio < 110)) || fail "df shows $ratio % of a data node's disk"

begin_load
for i in 1 2 3; do
    kill_node "$i"
    other=$((i == 1 ? 2 : 1))
    if [ "$i" = 3 ]; then
        await_status 1 "2 of 2 data nodes and 0 of 1 witness, 2 copies.*reads and writes go on"
    else
        await_status 3 "n$i is down: new data has only one copy, on n$other"
    fi
    write_or_fail "without$i" 2000
    start_member "$i"
    await_well
done
end_load
verify_all 3

echo "one data node after the other"
write_or_fail old 2000
ts 1 snapshot before >/dev/null || fail "snapshot"
cp "$work/expected/without1" "$work/in-snapshot"
kill_node 2
write_or_fail new 2000
write_or_fail without1 2000
write_or_fail small 20
kill_node 1
await_status 3 "reads and writes fail"
is_refused 1 "accept-loss" 3 remove n1 --force
start_member 2
wait_for 30 ts 2 members >/dev/null || die "n2 does not start"
is_refused "1|3" "accept-loss" 2 remove n1 --force --no-wait
await_status 2 "n1 does not answer.*--accept-loss"
verify 2 old small without2
ts 2 get --at before without1 | cmp -s - "$work/in-snapshot" || fail "the snapshot differs"
is_refused 3 "only on a node that is down" 2 get new
start_mount reader --seed "$(host 2)" -o timeout=600
timeout 60 cat "$work/reader/new" 2>&1 >/dev/null | grep -q "Input/output error" || fail "no prompt EIO"

start_member 1
await_well
kill_node 1
verify_all 2
start_member 1
