#!/usr/bin/env bash
# A disk that needs seconds for each sync: fsync waits for it, and succeeds. One such disk among
# three delays nobody.
. "$(dirname "$0")/../lib.sh"
export FAULTS_FILE=$work/fault

# start_slow I: node I, on a disk whose syncs FAULTS_FILE delays.
start_slow() {
    FAULTS_DIRECTORY=$work/d$1 LD_PRELOAD=$BUILD/tests/system/libfaults.so start_node "$1"
}

# synced LIMIT_MS FILE SIZE: writes in the middle of a file, syncs it, and is not told of an error.
synced() {
    local begun
    begun=$(now_ms)
    head -c "$3" /dev/urandom >"$work/piece"
    dd if="$work/piece" of="$2" bs="$3" seek=1 conv=notrunc,fsync status=none ||
        fail "fsync of $2 with $(cat "$FAULTS_FILE" 2>/dev/null || echo a quick disk)"
    [ $(($(now_ms) - begun)) -lt "$1" ] || fail "fsync of $2 took $(($(now_ms) - begun)) ms"
}

start_slow 1
wait_for 20 settled 1 1 || die "node 1 does not come up"
start_mount m --seed "$(host 1)"
head -c 8000000 /dev/urandom >"$work/m/large"
synced 20000 "$work/m/large" 100000
echo "delay 1200" >"$FAULTS_FILE"
synced 29000 "$work/m/small" 100
synced 29000 "$work/m/large" 300000
head -c 8000000 /dev/urandom >"$work/m/new" || fail "a new file"
synced 29000 "$work/m/new" 100000
rm "$FAULTS_FILE"

start_node 2
start_node 3
for i in 1 2 3; do wait_for 30 settled "$i" 3 || die "node $i is not in the layout"; done
synced 20000 "$work/m/large" 100000
echo "delay 60000" >"$FAULTS_FILE"
for n in 1 2 3 4 5; do
    synced 5000 "$work/m/small$n" 100
    synced 5000 "$work/m/large" 100000
done
