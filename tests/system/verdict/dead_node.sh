#!/usr/bin/env bash
# What the commands say while an empty cluster forms, loses a node, and gets a new one in its place.
# shellcheck source=/dev/null
. "$(dirname "$0")/common.sh"
: "${work:?}"
in_terminal() { script -qec "toystore --node $(host 1) $*" /dev/null </dev/null | tr -d '\r' | tee "$work/said"; }

start_cluster 3
comes_to_say 0 'all is well'
ts 1 collect >"$work/said" || fail "collect: status $?"
has_said '^tombstones '
grep -E '^(transfer|collector|observed)' "$work/said" && fail "collect prints internal counters"
ts 1 collect --json | grep -q '"transfer"' || fail "the JSON of collect lacks its counters"

kill_node 3
comes_to_say 1 'n3 has been down since 20[0-9-]{8}T.*, 0 min ago'
tail -n 1 "$work/said" | grep -q 'can lose 0 more nodes' || fail "a pipe lacks the last line"
in_terminal status --no-wait | grep 'can lose' && fail "a terminal gets the tolerance twice"

start_node 4
ts 4 status --wait 3 2>&1 | grep 'no measured rate' && fail "an empty cluster needs no estimate"
comes_to_say 1 'replace n3 n4 --force'
in_terminal replace n3 n4 --force
grep -E 'a removed member|no measured rate' "$work/said" && fail "the progress of replace"
comes_to_say 0 'all is well'
is_logged() { ts 1 log | grep 'left the ring by force'; }
wait_for 30 is_logged || fail "the removal is not in the log"
is_logged | grep -q ' n3 (' || fail "the log does not name the node"
exit 0
