#!/usr/bin/env bash
# A device whose writes or fsyncs fail is a warning while that lasts, also on an idle node. The
# copies of its node do not count: a cluster of two can then lose no node.
# shellcheck source=/dev/null
. "$(dirname "$0")/../lib.sh"
# shellcheck source=/dev/null
. "$(dirname "$0")/devices.sh"
: "${work:?}"
export FAULTS_FILE=$work/fault

# The short probe interval lets a device recover after 2 s.
start_faulty() {
    FAULTS_DIRECTORY=$work LD_PRELOAD=$BUILD/tests/system/libfaults.so \
        start_node 1 --disk "$work/bad" --disk "$work/good" --http "$(host 1):8001" \
        --partitions 16 --probe-interval 100
}
start_faulty
wait_for 30 settled 1 1 || die "node 1 does not come up"
start_node 2
for i in 1 2; do wait_for 60 settled "$i" 2 || die "node $i is not in the cluster"; done
head -c 8M /dev/urandom >"$work/value"
write() { ts 2 put "$1" <"$work/value" && ts 2 snapshot "$1$RANDOM" >/dev/null; } # which fsyncs
has_chunks() { write first && reports 1 'disk["bad"]["chunks"] > 0'; }
wait_for 60 has_chunks || die "the disk gets no chunks"
can_lose() { [ "$(ts 2 --json status 2>/dev/null | json_number can_lose_replicated)" = "$1" ]; }
recovers() {
    rm "$FAULTS_FILE"
    shows 0 . ts 2 status --wait 60 || fail "the warning stays"
    reports 1 'all(one["state"] == "ok" and not one["failing"] for one in disk.values())' ||
        fail "a device stays failing"
    wait_for 60 can_lose 1 || fail "the copies do not count again"
}
# stays COMMAND...: it succeeds for longer than a recovery takes.
stays() {
    local end=$(($(now_ms) + 2500))
    while [ "$(now_ms)" -lt "$end" ]; do "$@" || return; done
}
fails_with() { # WORDS COMMAND...: repeats the write until the command succeeds
    echo "$1" >"$FAULTS_FILE"
    write_until() { write file && "$@"; }
    wait_for 60 write_until "${@:2}"
}

echo "a disk loses every write at write-back, and says that it has no space"
warns() { shows 1 "n1 loses writes on $1" ts 2 status; }
fails_with "writeback 28 /bad/" warns "the disk $work/bad .*No space left" || fail "no warning"
stays warns "the disk $work/bad" || fail "the warning ends while the disk fails"
shows 0 "^n1 +$work/bad .* failing " ts 2 disks || fail "the disk's row"
shows 0 "^toystore_store_disk_write_errors_total\\{path=\"$work/bad\"\\} [1-9]" metrics 1 || fail "no metric"
wait_for 60 reports 1 'node["chunks_missing"] == 0' || fail "the lost chunks are not fetched"
can_lose 0 || fail "the tolerance counts the failing disk"
stop_node 1
start_faulty
wait_for 30 reports 1 'disk["bad"]["state"] == "failing"' || fail "a restart hides the failure"
warning_raised 2 disk_failing
recovers
warning_ended 2 disk_failing

echo "only the pack files fail"
fails_with "writeback 5 /bad/packs/" shows 1 "n1 cannot use the disk $work/bad" ts 2 status || fail "no warning"
stays reports 1 'disk["bad"]["state"] == "absent"' || fail "the disk returns while it fails"
recovers

for fault in "sync 5" "write 28"; do
    echo "the data directory fails: $fault"
    echo "$fault /d1/" >"$FAULTS_FILE"
    ts 2 put small value 2>/dev/null
    wait_for 60 warns "its data directory $work/d1" || fail "no warning"
    can_lose 0 || fail "the tolerance counts the failing node"
    stays reports 1 'disk["d1"]["state"] == "failing" and not disk["good"]["failing"]' ||
        fail "the data directory is not failing"
    recovers
done

echo "an fsync of the data directory hangs"
echo "delay 45000 /d1/" >"$FAULTS_FILE"
ts 2 put small hanging 2>/dev/null
wait_for 60 warns "its data directory $work/d1 .*does not answer" || fail "no warning"
recovers
ts 1 get file | cmp -s - "$work/value" || fail "the file is damaged"
