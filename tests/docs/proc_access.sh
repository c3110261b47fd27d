#!/bin/sh
# proc_access.sh TOP: a mount reaches other processes in /proc only through fs/mount/procfs_access.c, which asserts that the
# event loop opens no file that waits for an exec. It looks up no user or group, which could wait for the mount too.
set -eu
cd "$1"
set -- fs/mount fs/core fs/vfs fs/embed fs/tree fs/http fs/s3 fs/verdict
# A path that may name another process, or the descriptor with which a caller could open one.
access='"(%s)?/proc("|/[^sm]|/")|proc_descriptor\('
grep -qE "$access" fs/mount/procfs_access.c || {
    echo "the pattern finds no access even in fs/mount/procfs_access.c"
    exit 1
}
# mount_namespace.c runs before the mount exists, remote_change_replay.c only keeps the descriptor open, and
# new_process.c compares a prefix.
if grep -rnE --include='*.c' "$access" "$@" |
    grep -vE '^fs/mount/(procfs_access\.c|mount_namespace\.c:.*ns/mnt|notify/remote_change_replay\.c:.*int proc =|handover/new_process\.c:.*strncmp)'; then
    echo "these lines access /proc directly; use the functions of fs/mount/procfs_access.h"
    exit 1
fi
if grep -rnE --include='*.c' '\b(get(pw|gr)(nam|uid|gid|ent)(_r)?|getgrouplist|initgroups|fuse_req_getgroups)\(' "$@" fs/daemon node; then
    echo "these lines look up a user or group in a mount's process; use numeric ids, and /proc through fs/mount/procfs_access.h"
    exit 1
fi
