#!/usr/bin/env bash
# A removed permission holds at once with -o export, and for callers outside the mount's PID namespace, whose pid is 0.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
[ "$(awk '{ print $1 $2 }' /proc/self/uid_map)" = 00 ] || skip "only root can act as other users"
chmod 711 "$work"
start_cluster 1
start_mount other --seed "$(host 1)" --host "$(host 20)" -o acl
start_mount exported --seed "$(host 1)" --host "$(host 21)" -o acl,export
within[hidden]="unshare --pid --fork --kill-child"
start_mount hidden --seed "$(host 1)" --host "$(host 22)" -o acl
for name in exported hidden; do
    mkdir "$work/other/$name"
    python3 "$system_tests/mount/revoked.py" "$work/$name/$name" "$work/other/$name" || fail "the $name mount"
done
