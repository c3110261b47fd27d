#!/usr/bin/env bash
# A majority of the nodes is away for longer than a mount waits: whoever writes hears of what that has
# cost.
. "$(dirname "$0")/../lib.sh"
start_cluster 3
start_mount here --seed "$(host 1)" -o timeout=3
start_mount there --seed "$(host 1)"
python3 "$(dirname "$0")/outage_told.py" "$work/here" "$work/there" "${pid_of[2]}" "${pid_of[3]}" ||
    fail "the program was told of nothing"
