#!/usr/bin/env bash
# rm -r waits out a passing obstacle to its snapshot, and concurrent removals leave snapshots for other commands.
# shellcheck source=tests/system/trees/lib.sh
. "$(dirname "$0")/lib.sh"
start_cluster 1 --partitions 16
start_mount delegating --seed "$(host 1)" -o delegate
says 0 "" put job/report "the only copy"
mkdir "$work/delegating/build" && echo object >"$work/delegating/build/file" || die "no delegation"

kill -STOP "${pid_of[delegating]}"
toystore rm -r job 2>"$work/rm.log" &
pid_of[command]=$!
wait_for 60 grep -q "waiting.*the mount" "$work/rm.log" || fail "the wait is not explained: $(cat "$work/rm.log")"
prints report ls job
kill -CONT "${pid_of[delegating]}"
wait "${pid_of[command]}" || fail "rm -r exits with $?"
unset "pid_of[command]"
said=$(grep "to undo this" "$work/rm.log") || die "no undo: $(cat "$work/rm.log")"
eval "toystore ${said##*: toystore }" 2>"$work/undo.log" || fail "the undo exits with $?"
prints "the only copy" get job/report

removals=()
for i in {1..50}; do says 0 "" put "tree$i/file" text; done
for i in {1..50}; do
    toystore rm -r "tree$i" 2>"$work/tree$i.log" &
    removals+=($!)
done
for pid in "${removals[@]}"; do wait "$pid" || fail "a concurrent removal exits with $?"; done
undos=$(cat "$work"/tree*.log | grep -oP 'undelete --at \K\S+' | sort -u | wc -l)
((undos == 31)) || fail "the removals keep $undos further snapshots"
for i in {1..50}; do
    grep -q "to undo this\|removing tree$i without an undo" "$work/tree$i.log" || fail "no warning: $(cat "$work/tree$i.log")"
done
for i in {1..10}; do says 0 "" snapshot "named$i"; done
