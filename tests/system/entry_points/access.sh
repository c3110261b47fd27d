#!/usr/bin/env bash
# Nothing that an entry point or a command creates gives a user more access than its directory or
# its original does. The kernel judges, for several users, in a mount with ACLs.
# shellcheck source=tests/system/s3/lib.sh
. "$(dirname "$0")/../s3/lib.sh"
[ -n "$(awk '$1 <= 1000 && $1 + $3 > 2000' /proc/self/uid_map)" ] ||
    skip "this user namespace has no second user"
note_kill
chmod 711 "$work"
start_s3_cluster 1 --http "$(host 1):8080"
start_mount m --seed "$(host 1)" -o acl,allow_other
python3 -B "$(dirname "$0")/access.py" "$work" "$(host 1)" || fail "status $?"
