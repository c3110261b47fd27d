#!/usr/bin/env bash
# `toystore status` in one line on a terminal. Elsewhere standard output has all that the node knows, as it
# always had, and the line goes to standard error.
. "$(dirname "$0")/../lib.sh"
in_terminal() { script -qec "toystore --node $(host 1):3001 status $*" /dev/null </dev/null | tr -d '\r' >"$work/out"; }
line='[0-9]* of 3 nodes, 3 copies, [0-9]* % full'
shows() { # PATTERN: as the first line on a terminal
    in_terminal
    head -n 1 "$work/out" | grep -qx "$line, $1"
}

start_cluster 3
wait_for 30 shows "all is well" || fail "a cluster that is well: $(cat "$work/out")"
[ "$(wc -l <"$work/out")" = 1 ] || fail "more than a line on a terminal: $(cat "$work/out")"
in_terminal -v
grep -q '^partitions_owned ' "$work/out" || fail "nothing more with -v: $(cat "$work/out")"
tail -n 1 "$work/out" | grep -qx "$line, all is well" || fail "no last line with -v: $(cat "$work/out")"

ts 1 status >"$work/out" 2>"$work/err" || fail "status: $?"
[ "$(head -c 5 "$work/out")" = "name " ] && ! grep -q 'all is well' "$work/out" || fail "standard output: $(cat "$work/out")"
grep -qx "toystore: $line, all is well" "$work/err" || fail "standard error: $(cat "$work/err")"
ts 1 status --json >"$work/out" 2>"$work/err" || fail "status --json: $?"
[ ! -s "$work/err" ] || fail "--json says on standard error: $(cat "$work/err")"

kill_node 3
wait_for 30 shows "reads and writes go on" || fail "with one dead: $(cat "$work/out")"
grep -q 'n3 does not answer' "$work/out" || fail "who is dead: $(cat "$work/out")"
kill_node 2
wait_for 30 shows "reads and writes fail" || fail "with two dead: $(cat "$work/out")"
exit 0
