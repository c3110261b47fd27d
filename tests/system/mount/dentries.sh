#!/usr/bin/env bash
# The kernel caches the entries of busy directories, and every change to one is still seen at once.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
start_cluster 3
start_mount a --seed "$(host 1)" --host "$(host 11)"
start_mount b --seed "$(host 2)"
python3 "$(dirname "$0")/dentries.py" "$work/a" "$work/b" "${pid_of[a]}" "$(host 11):3001" || fail "dentries.py: status $?"
