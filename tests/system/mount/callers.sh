#!/usr/bin/env bash
# Locks keep their promise whatever pid a request carries: that of the mount's own thread, of another
# process than the one that opened the file, or 0 for a caller outside the mount's PID namespace.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
turns() { python3 "$(dirname "$0")/turns.py" "$@" || fail "increments are lost: $*"; }
start_cluster 1
start_mount a --seed "$(host 1)"
start_mount b --seed "$(host 1)"
for how in mmap inherited disturbed second; do
    turns $how "$work/a" "$work/b"
done

# The mount runs in a container, and its mount point is propagated to the host.
mkdir "$work/shared"
mount --bind "$work/shared" "$work/shared" && mount --make-shared "$work/shared" || die "no shared mount"
hidden=$work/shared/m
mkdir "$hidden"
unshare --pid --fork --kill-child --mount --propagation unchanged --mount-proc \
    mount.toystore "$hidden" -f --seed "$(host 1)" >"$work/hidden.log" 2>&1 &
pid_of[hidden]=$!
wait_for 30 answers "$hidden" || die "the mount in a container does not come up"
mkdir "$work/a/hidden"
for how in mmap inherited; do
    turns $how "$work/a/hidden" "$hidden/hidden"
done
[ "$(grep -c -e 'warning.*--pid=host' "$work/hidden.log")" = 1 ] || fail "not exactly one warning names --pid=host"
grep -q 'inotify' "$work/a.log" && fail "a mount that sees its callers warns"

# A lease on a directory answers for its absent names too, so use one that this mount has never entered.
mkdir "$work/a/unvisited"
kill -STOP "${pid_of[1]}"
has_stopped() { ! grep -qs '^State:.[^T]' "/proc/${pid_of[1]}"/task/*/status; }
wait_for 10 has_stopped || die "the node does not stop"
stat "$hidden/unvisited/absent" 2>/dev/null &
waiting=$!
wait_for 10 grep -q request_wait_answer "/proc/$waiting/wchan" || fail "stat does not wait for the node"
kill -9 $waiting
has_ended() { ! grep -qs '^State:.[DS]' "/proc/$waiting/status"; }
wait_for 10 has_ended || fail "a killed program waits for the timeout"
kill -CONT "${pid_of[1]}"

# The mount runs on the host, and is made with -N in a container that has its own /proc.
mkdir "$work/into" "$work/a/into"
unshare --pid --fork --kill-child --mount --propagation private --mount-proc sleep 600 &
pid_of[container]=$!
inside() { nsenter --mount="/proc/${pid_of[container]}/ns/mnt" "$@"; }
wait_for 10 inside grep -q sleep /proc/1/comm || die "the container does not start"
mount.toystore "$(host 1)" "$work/into" -N "${pid_of[container]}" || die "-N: status $?"
turns mmap "$work/a/into" "/proc/${pid_of[container]}/root$work/into/into"
mount.toystore none "$work/into" -N "${pid_of[container]}" -o remount,ro || fail "remount with -N"
inside touch "$work/into/new" 2>/dev/null && fail "the remount has had no effect"
mount.toystore "$(host 1)" "$work/into" -N "${pid_of[container]}" 2>&1 | grep -q already || fail "a second mount with -N"
exit 0
