#!/usr/bin/env bash
# 24 nodes with the default settings take a join, a leave and a rolling restart, while two mounts write
# and verify. No call may fail.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
count=24
defaults=(--probe-interval 1000 --handoff-interval 1000)

await_health() { # I WHAT
    ts "$1" status --wait 300 >"$work/status" 2>&1 || die "after $2: $(cat "$work/status")"
    echo "$SECONDS s: well after $2"
}

for ((i = 1; i <= count; i++)); do
    start_node "$i" "${defaults[@]}" --expect $count
done
wait_for 300 settled 1 $count || die "the cluster does not form"
await_health 1 "the start"

writers=()
for m in 1 2; do
    start_mount "m$m" --seed "$(host "$m")" --host "127.0.1.$m" "${defaults[@]}"
    python3 -B "$(dirname "$0")/../lib/verifying_writer.py" "$work/m$m/files$m" "$work/stop" >"$work/writer$m" 2>&1 &
    writers+=($!)
done
wait_for 120 test -e "$work/m2/files2/50" || die "the writers do not advance"

new=$((count + 1))
start_node $new "${defaults[@]}"
wait_for 300 settled $new $new || die "node $new does not join"
await_health 1 "a join"

ts $count leave >"$work/leave" 2>&1 || die "leave: $? $(tail -n 3 "$work/leave")"
stop_node $count || fail "node $count ends with $?"
await_health 1 "a leave"

for i in $(seq $((count - 1))) $new; do
    stop_node "$i" || fail "node $i ends with $?"
    start_node "$i" "${defaults[@]}"
    wait_for 60 settled "$i" $count || die "node $i does not return"
    await_health "$i" "the restart of node $i"
done

touch "$work/stop"
for m in 1 2; do
    wait "${writers[m - 1]}" || fail "the writer of mount $m has seen errors"
    cat "$work/writer$m"
done
ts 1 check >"$work/check" 2>&1 || fail "check: $? $(cat "$work/check")"
