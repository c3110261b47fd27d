#!/usr/bin/env bash
# Set-id bits and file capabilities do not outlive a change of the program that they were given to.
. "$(dirname "$0")/../lib.sh"
[ -n "$(awk '$1 <= 1000 && $1 + $3 > 2000' /proc/self/uid_map)" ] ||
    skip "this user namespace has no second user"
chmod 711 "$work"
start_mount m --store memory
chmod 777 "$work/m"
python3 "$(dirname "$0")/set_id.py" "$work/m" || fail "they are not what ext4 leaves of them"
