#!/usr/bin/env bash
# A retired range of days contains today, as it does for a cluster whose clocks were set back by weeks.
# The node, a running mount, a new mount and a command all go on writing, and the lock of a killed mount,
# whose session has no record of its own, is free.
# shellcheck source=tests/system/check/common.sh
. "$(dirname "$0")/../check/common.sh"

start_cluster 1
start_mount running --seed "$(host 1)" --host "$(host 8)"
start_mount killed --seed "$(host 1)" --host "$(host 9)"
head -c 3000000 /dev/urandom >"$work/source"
echo text >"$work/killed/locked"
exec 5<"$work/killed/locked"
flock 5 || die "cannot lock the file"
lists_lock() { ts 1 locks --json | grep -q '"path": "locked"'; }
lists_lock || die "locks does not list the lock"
kill_node killed
exec 5<&-
is_renewed() { grep -q 'starting a new session' "$work/$1.log"; }

forge range 3
wait_for 20 is_renewed n1 || fail "the node keeps its session"
wait_for 20 is_renewed running || fail "the mount keeps its session"

ts 1 put command <"$work/source" || fail "a command cannot write"
grep -q 'more than a week behind' "$work/n1.log" || fail "the command's session is not dated"
start_mount new --seed "$(host 1)" --host "$(host 7)"
for mount in running new; do
    dd if="$work/source" of="$work/$mount/$mount" conv=fsync status=none || fail "the $mount mount cannot write"
done
for file in command running new; do
    ts 1 get $file | cmp - "$work/source" || fail "$file differs"
done
! lists_lock || fail "locks lists the lock of a session in the range"
flock -w 20 "$work/new/locked" true || fail "the lock stays taken"
