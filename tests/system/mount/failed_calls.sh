#!/usr/bin/env bash
# A call that fails at a deadline leaves a line in the mount's log, which names the request and the
# node that did not answer. The rate of these lines is limited, and the others are counted.
. "$(dirname "$0")/../lib.sh"
start_node 1
wait_for 20 settled 1 1 || die "node 1 does not come up"
FAULTS_FILE=$work/fault FAULTS_DIRECTORY=$work/d2 LD_PRELOAD=$BUILD/tests/system/libfaults.so start_node 2
start_node 3
for i in 1 2 3; do wait_for 30 settled "$i" 3 || die "node $i is not in the layout"; done
start_mount patient --seed "$(host 1)" -o timeout=8
start_mount brief --seed "$(host 1)" -o timeout=2
mkdir "$work/patient/dir"
echo old >"$work/patient/dir/file"

logged() { grep -qE -- "$2" "$work/$1.log"; } # MOUNT PATTERN
expect() { wait_for 10 logged "$@" || fail "the log lacks '$2': $(cat "$work/$1.log")"; }

echo "a node whose disk hangs"
stop_node 3
echo "delay 25000 /db/" >"$work/fault"
sync "$work/patient/dir/file" && fail "an fsync succeeds with one disk"
expect patient "sync of .*/file failed after [0-9.]+ s \(UNAVAILABLE\): .*n2 has not answered Sync"
expect patient "fsync of dir/file failed after .*n2 has not answered Sync"

echo "a call of several requests, which the mount ends itself"
python3 -c '
import os, sys
file = os.open(sys.argv[1], os.O_WRONLY | os.O_CREAT)
os.write(file, b"new")
os.fsync(file)' "$work/patient/new" 2>/dev/null && fail "an fsync of a new file succeeds with one disk"
expect patient "put of new failed after .*n[12] reports \(.*n2 has not answered P"
expect patient "fsync of new failed after [1-9][0-9].*n2 has not answered"
rm "$work/fault"

echo "a stopped node"
kill -STOP "${pid_of[2]}"
readers=()
for n in {1..8}; do
    mkdir "$work/brief/new$n" 2>/dev/null &
    readers+=($!)
done
for reader in "${readers[@]}"; do wait "$reader" && fail "mkdir succeeds without a quorum"; done
expect brief "lookup of new[0-9] failed after .*n2 (has not answered|is down)"
kill -CONT "${pid_of[2]}"
start_node 3
umount "$work/brief"
wait "${pid_of[brief]}"
unset "pid_of[brief]"
expect brief "[0-9]+ more not logged, such as: "
