#!/usr/bin/env bash
# `toystore status` begins with its summary on a terminal. Elsewhere standard output has the node's report,
# and the summary goes to standard error.
. "$(dirname "$0")/../lib.sh"
in_terminal() { script -qec "toystore --node $(host 1):3001 status $*" /dev/null </dev/null | tr -d '\r' >"$work/out"; }
line='[0-9]* of 3 nodes, 3 copies, [0-9]* % full'
well='all is well; 1 more node can fail'
shows() { # PATTERN: as the first line on a terminal
    in_terminal
    head -n 1 "$work/out" | grep -qx "$line, $1"
}

start_cluster 3
wait_for 30 shows "$well" || fail "a cluster that is well: $(cat "$work/out")"
[ "$(tail -n +2 "$work/out" | sed 's/check: .*/check/' | xargs)" = "last check last backup: none quorum: sloppy" ] ||
    fail "below the summary: $(cat "$work/out")"
in_terminal -v
grep -q '^partitions_owned ' "$work/out" || fail "nothing more with -v: $(cat "$work/out")"
tail -n 1 "$work/out" | grep -qx "$line, $well" || fail "no last line with -v: $(cat "$work/out")"

ts 1 status >"$work/out" 2>"$work/err" || fail "status: $?"
[ "$(head -c 5 "$work/out")" = "name " ] && ! grep -q 'all is well' "$work/out" || fail "standard output: $(cat "$work/out")"
grep -q '^last backup: none$' "$work/out" || fail "no age of the backup: $(cat "$work/out")"
grep -qx "toystore: $line, all is well" "$work/err" && [ "$(wc -l <"$work/err")" = 1 ] ||
    fail "standard error: $(cat "$work/err")"
ts 1 status --json >"$work/out" 2>"$work/err" || fail "status --json: $?"
[ ! -s "$work/err" ] || fail "--json says on standard error: $(cat "$work/err")"

kill_node 3
wait_for 30 shows "reads and writes go on; 0 more nodes can fail" || fail "with one dead: $(cat "$work/out")"
names_the_dead() { in_terminal; grep -q "n3 does not answer: start" "$work/out"; }
wait_for 30 names_the_dead || fail "who is dead: $(cat "$work/out")"
kill_node 2
wait_for 30 shows "reads and writes fail; 0 more nodes can fail" || fail "with two dead: $(cat "$work/out")"
exit 0
