#!/usr/bin/env bash
# Only the data directory of a single node goes back in time. The node keeps the newer chunks on its disk, and
# warns. A crash causes no such warning, and leaks no space.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/system/disk/bodies.sh
. "$(dirname "$0")/bodies.sh"

start() {
    start_node 1 --disk "$work/hdd" --partitions 16
    wait_for 60 settled 1 1 || die "the node does not come up"
}
write() {
    head -c 3M /dev/urandom >"$work/$1"
    ts 1 put "$1" <"$work/$1" || die "put: status $?"
}
has_file() { ts 1 get "$1" | cmp -s - "$work/$1"; }
has_bodies() { [ "$(count_bodies "$work/hdd")" = "$1" ]; }

start
keep_no_snapshots "$(host 1):3001"
write old
kill -STOP "${pid_of[1]}"
cp -a "$work/d1" "$work/image"
kill -CONT "${pid_of[1]}"
write new
stop_node 1
count=$(count_bodies "$work/hdd")

mv "$work/d1" "$work/current"
cp -a "$work/image" "$work/d1"
start
warning_raised 1 unknown_chunks
warning_field 1 unknown_chunks remedy | grep -q "copy out all files written since.*put that copy back" ||
    fail "the remedy drops the files that were written since the restore"
ts 1 rm old || fail "rm"
ts 1 repair >/dev/null || fail "repair"
stop_node 1
has_bodies "$count" || fail "the disk had $count chunks, and now has $(count_bodies "$work/hdd")"

rm -r "$work/d1"
mv "$work/current" "$work/d1"
start
for name in old new; do has_file "$name" || fail "$name is lost"; done
wait_for 30 ts 1 status || fail "not all is well with the current directory"
stop_node 1

rm -r "$work/d1"
mv "$work/image" "$work/d1"
start
wait_for 30 lists_loss 1 "outdated.*older than its disks" || fail "no loss is recorded"
acknowledge_losses 1 >/dev/null || fail "the loss cannot be acknowledged"
stop_node 1
start
warning_raised 1 unknown_chunks
ts 1 losses >/dev/null || fail "a restart records the loss again"
sh -c "$(warning_field 1 unknown_chunks remedy | sed 's/.*(\(rm .*\))$/\1/')" || fail "the remedy fails"
warning_ended 1 unknown_chunks
wait_for 30 has_bodies $((count / 2)) || fail "the unknown chunks stay"
has_file old || fail "old is lost"

# The chunks of a deleted file are still on the disk when the node is killed.
write last
stop_node 1
LD_PRELOAD=$BUILD/tests/system/libfaults.so FAULTS_DIRECTORY=$work/hdd FAULTS_FILE=$work/fault start
echo "punch 5" >"$work/fault"
ts 1 rm last || fail "rm"
write other
kill_node 1
start
wait_for 30 has_bodies "$count" || fail "the crash has leaked chunks"
wait_for 30 ts 1 status || fail "not all is well after a crash"
