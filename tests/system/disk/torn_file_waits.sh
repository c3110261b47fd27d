#!/usr/bin/env bash
# A torn file is not settled while a node that may have its chunks is absent, and is not emptied while
# a program has it open. A snapshot that has the torn version can be backed up and checked.
# shellcheck source=tests/system/disk/torn.sh
. "$(dirname "$0")/torn.sh"

start() { # I...
    local i
    for i in "$@"; do start_powered "$i" --partitions 16; done
    for i in "$@"; do wait_for 60 settled "$i" 3 || die "node $i is not well"; done
}
has_all_bodies() { (($(du -sb --apparent-size "$work/d$1/packs" | awk '{print $1}') >= 3000000)); }
is_intact() { ts 1 get "$1" | cmp -s - "$work/large"; }

new_boot
start 1 2 3
head -c 3M /dev/urandom >"$work/large"
start_mount m --seed "$(host 1)"

echo "the absent node has the chunks"
avoid_snapshot
cp "$work/large" "$work/m/survivor"
wait_for 10 has_all_bodies 3 || die "node 3 has no chunks"
kill_all 3
tear 1 2
start 1 2
! ts 1 backup --live "$work/early.tar" || fail "a backup has left out a file that may be intact"
start 3
wait_for 30 is_intact survivor || fail "the file has not returned with its node"
ts 1 backup "$work/late.tar" || fail "the backup after the return: status $?"
[ "$(reports_of survivor)" = 0 ] || fail "an intact file is reported"

echo "the writer survives the power cut"
avoid_snapshot
cp "$work/large" "$work/m/open"
python3 -c 'import os, sys, time
file = os.open(sys.argv[1], os.O_RDONLY)
print("open", flush=True)
time.sleep(600)' "$work/m/open" >"$work/holder" &
holder=$!
wait_for 10 grep -q open "$work/holder" || die "the file is not open"
tear 1 2 3
start 1 2 3
is_reported() { [ "$(reports_of open)" = 1 ]; }
wait_for 60 is_reported || fail "the open file is not reported"
ts 1 snapshot torn || die "snapshot"
! is_empty 1 open || fail "an open file was emptied"
kill "$holder"
wait_for 60 is_empty 1 open || fail "the closed file is not emptied"
[ "$(stat -c %s "$work/m/open")" = 0 ] || fail "the mount has the torn version"

ts 2 backup --at torn "$work/torn.tar" 2>"$work/err" || fail "the backup of the snapshot: status $?"
grep -q 'open: left out, because a power cut' "$work/err" || fail "the backup says: $(cat "$work/err")"
tar -xOf "$work/torn.tar" survivor | cmp - "$work/large" || fail "the backup lacks the intact file"
ts 3 check || fail "check: status $?"
ts 3 repair || fail "repair: status $?"
wait_for 60 ts 1 status || fail "status: $(ts 1 status)"
ts 1 losses || fail "a loss is recorded"
is_reported || fail "$(reports_of open) reports"

echo "the writer's mount is cut off until the file is empty"
avoid_snapshot
python3 -c 'import os, signal, sys
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1])
file = os.open(sys.argv[1], os.O_WRONLY | os.O_CREAT)
os.write(file, os.urandom(3 << 20))
os.close(os.dup(file))
print("published", flush=True)
signal.sigwait([signal.SIGUSR1])
os.write(file, b"more")
os.fsync(file)' "$work/m/continued" >"$work/writer" 2>&1 &
writer=$!
wait_for 10 grep -q published "$work/writer" || die "the file is not published"
kill -STOP "${pid_of[m]}"
tear 1 2 3
start 1 2 3
wait_for 90 is_empty 1 continued || fail "the file of a silent mount is not emptied"
kill -CONT "${pid_of[m]}"
wait_for 60 ls "$work/m" || die "the mount does not return"
kill -USR1 "$writer"
! wait "$writer" || fail "an fsync has succeeded without the first bytes"
grep -q 'Input/output error' "$work/writer" || fail "the writer says: $(cat "$work/writer")"
umount "$work/m"
