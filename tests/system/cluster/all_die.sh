#!/usr/bin/env bash
# kill -9 of all nodes at once, while keys are being written: every put that was acknowledged is
# there after a restart.
. "$(dirname "$0")/../lib.sh"
start_cluster 3
: >"$work/acknowledged"
(
    n=0
    while ts 1 put "run/$n" "value of run/$n" 2>>"$work/writer.log"; do
        echo "$n" >>"$work/acknowledged"
        n=$((n + 1))
    done
) &
writer=$!
count_puts() { wc -l <"$work/acknowledged"; }
has_moved_on() { [ "$(count_puts)" -gt "$1" ] || ! kill -0 "$writer"; }
while puts=$(count_puts) && [ "$puts" -lt 80 ]; do
    kill -0 "$writer" 2>/dev/null || die "put $(count_puts) fails: $(cat "$work/writer.log")"
    wait_for 60 has_moved_on "$puts" || die "no put has ended for 60 s, after $puts puts"
done
kill -9 "${pid_of[@]}"
wait "${pid_of[@]}" "$writer" 2>/dev/null
for i in 1 2 3; do
    start_node "$i"
done
for i in 1 2 3; do
    wait_for 30 settled "$i" 3 || die "node $i is not back"
done
check_keys 2 run "$(count_puts)"
