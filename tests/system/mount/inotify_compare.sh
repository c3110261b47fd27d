#!/usr/bin/env bash
# Watches on files and directories get the same events from another mount's changes as from local
# changes in a plain directory. SEED selects file sizes and which mount creates each file.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
export HOME=$work
start_cluster 3
start_mount a --seed "$(host 1)"
start_mount b --seed "$(host 2)"
mkdir "$work/plain"
repeat="SEED=${SEED:=1} $0"
python3 "$(dirname "$0")/inotify_compare.py" "$work/plain" "$work/a" "$work/b" "$SEED" || fail "the events differ"
