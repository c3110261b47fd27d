#!/usr/bin/env bash
# A disk that needs seconds for each sync: fsync waits for it, and succeeds. One such disk among
# three is not waited for. tests/scenario/test_slow_disk.c checks the delays, in virtual time.
. "$(dirname "$0")/../lib.sh"
export FAULTS_FILE=$work/fault

# start_slow I: node I, on a disk whose syncs FAULTS_FILE delays.
start_slow() {
    FAULTS_DIRECTORY=$work/d$1 LD_PRELOAD=$BUILD/tests/system/libfaults.so start_node "$1"
}

# synced FILE SIZE: writes in the middle of a file, syncs it, and is not told of an error.
synced() {
    head -c "$2" /dev/urandom >"$work/piece"
    dd if="$work/piece" of="$1" bs="$2" seek=1 conv=notrunc,fsync status=none ||
        fail "fsync of $1 with $(cat "$FAULTS_FILE" 2>/dev/null || echo a quick disk)"
}

start_slow 1
wait_for 20 settled 1 1 || die "node 1 does not come up"
start_mount m --seed "$(host 1)"
head -c 8000000 /dev/urandom >"$work/m/large"
synced "$work/m/large" 100000
echo "delay 1200" >"$FAULTS_FILE"
synced "$work/m/small" 100
synced "$work/m/large" 300000
head -c 8000000 /dev/urandom >"$work/m/new" || fail "a new file"
synced "$work/m/new" 100000
rm "$FAULTS_FILE"

start_node 2
start_node 3
for i in 1 2 3; do wait_for 30 settled "$i" 3 || die "node $i is not in the layout"; done
synced "$work/m/large" 100000
echo "delay 3600000" >"$FAULTS_FILE" # an fsync that waits for this disk fails
for n in 1 2 3 4 5; do
    synced "$work/m/small$n" 100
    synced "$work/m/large" 100000
done
