#!/usr/bin/env bash
# The data directories of two servers go back in time, while the witness knows every file. Each server has the
# only copy of some chunks on its disk, and must find them there. No file may be reported as unreadable.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/system/disk/bodies.sh
. "$(dirname "$0")/bodies.sh"

start_server() { start_node "$1" --disk "$work/hdd$1" --partitions 16 --seed "$(host 3)"; }
write() {
    head -c 3M /dev/urandom >"$work/$1"
    ts 1 put "$1" <"$work/$1" || die "put: status $?"
}
has_file() { ts "$1" get "$2" | cmp -s - "$work/$2"; }
has_bodies() { [ "$(count_bodies "$work/hdd$1")" = "$2" ]; }

start_node 1 --disk "$work/hdd1" --partitions 16
wait_for 60 settled 1 1 || die "node 1 does not come up"
start_node 2 --disk "$work/hdd2" --partitions 16
start_node 3 --witness --partitions 16
for i in 1 2 3; do wait_for 90 settled "$i" 3 || die "node $i is not in the layout"; done
keep_no_snapshots "$(host 1):3001"
write old
per_file=$(count_bodies "$work/hdd1")

# The image of node 1 is taken while it runs, and that of node 2 while it is stopped.
kill -STOP "${pid_of[1]}"
cp -a "$work/d1" "$work/image1"
kill -CONT "${pid_of[1]}"
stop_node 2
cp -a "$work/d2" "$work/image2"
start_server 2
wait_for 60 ts 1 status || die "node 2 does not return"
write both
wait_for 60 has_bodies 2 $((2 * per_file)) || die "node 2 lacks chunks"
stop_node 2
write first_only
stop_node 1

for i in 1 2; do
    rm -r "$work/d$i"
    mv "$work/image$i" "$work/d$i"
done
# The disk of node 1 is slow, so that a repair begins before the node has found its chunks.
echo "delay 5000 /packs/" >"$work/fault"
LD_PRELOAD=$BUILD/tests/system/libfaults.so FAULTS_DIRECTORY=$work/hdd1 FAULTS_FILE=$work/fault start_server 1
start_server 2
for i in 1 2 3; do wait_for 90 settled "$i" 3 || die "node $i does not recover"; done
ts 1 repair >"$work/out" 2>&1 || fail "repair: $(cat "$work/out")"
grep -q "^n1: .* [1-9][0-9]* \(mended\|repaired\)$" "$work/out" || fail "nothing is reported as repaired: $(cat "$work/out")"
rm "$work/fault"
for name in old both first_only; do has_file 2 "$name" || fail "$name is lost"; done
! lists_loss 1 unreadable || fail "a file is reported as lost: $(ts 1 losses)"
wait_for 90 is_well_once_acknowledged 1 || fail "not all is well"

for name in old both; do ts 1 rm "$name" || fail "rm"; done
for i in 1 2; do wait_for 90 has_bodies "$i" "$per_file" || fail "node $i does not free its older packs"; done
