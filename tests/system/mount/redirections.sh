#!/usr/bin/env bash
# Each small write to a shell's redirection is published before it returns, and the writes of a
# program that merely starts children are not; see redirections.py.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
start_cluster 1 "${production_probes[@]}"
check=(python3 -B "$(dirname "$0")/redirections.py")
start() { start_mount "$@" -d --seed "$(host 1)" "${production_probes[@]}"; }

start m
"${check[@]}" "$work/m" shells programs || fail "in the mount's PID namespace"
unshare --pid --fork --mount-proc "${check[@]}" "$work/m" shells programs || fail "in an inner PID namespace"
"${check[@]}" "$work/m" handovers || fail "across a handover"

start narrow -o inode32
"${check[@]}" "$work/narrow" shells || fail "with inode32"

# The requests to this mount have no process ids.
within[blind]="unshare --pid --fork --kill-child"
start blind
"${check[@]}" "$work/blind" hidden || fail "outside the mount's PID namespace"
