#!/usr/bin/env bash
# Value files become bodies in packs once all members are upgraded, and not before. The conversion
# survives kill -9 and a full disk, and needs no more space than the reserve.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/system/disk/bodies.sh
. "$(dirname "$0")/bodies.sh"
here=$(dirname "$0")
export FAULTS_FILE=$work/fault
old=$BUILD/tests/system/toystored_old

value_files() { find "$work/d$1/values" -type f | wc -l; }
is_converted() { [ "$(value_files "$1")" = 0 ]; }
start_faulty() { FAULTS_DIRECTORY=$work/d$1 LD_PRELOAD=$BUILD/tests/system/libfaults.so start_node "$@"; }
leave_free() { # KIB, on the disk of node 1
    rm -f "$work/d1/.filler"
    fallocate -l $((($(df -k --output=avail "$work/d1" | tail -n 1) - $1) * 1024)) "$work/d1/.filler"
}

# ---- the directory of the last release, killed between the fsync of a pack and the commit ----
sample=$here/../../format-3
mkdir "$work/d1"
python3 -m tarfile -e "$sample/data.tar.xz" "$work/d1" || die "the sample cannot be unpacked"
files=$(value_files 1)
echo "delay 300000 /packs/" >"$FAULTS_FILE"
start_faulty 1
has_bodies() { [ "$(count_bodies "$work/d1")" -gt 0 ]; }
wait_for 60 has_bodies || die "the conversion does not begin"
warning_raised 1 conversion_running
kill_node 1
rm "$FAULTS_FILE"
[ "$(value_files 1)" = "$files" ] || fail "a value file was deleted before its body was durable"
truncate -s 100000 "$work"/d1/packs/* # what a power cut may leave
start_node 1
wait_for 60 is_converted 1 || fail "the sample is not converted"
warning_ended 1 conversion_running
no_leftovers() { [ "$(count_bodies "$work/d1")" = "$files" ]; }
wait_for 30 no_leftovers || fail "$(count_bodies "$work/d1") bodies for $files value files"
start_mount m --seed "$(host 1)" -o acl
python3 "$here/../lib/manifest.py" "$work/m" "$sample/manifest.jsonl" || fail "the sample has changed"
umount "$work/m"
stop_node 1
rm -r "$work/d1"

# ---- --disk waits for the last member ----
mkdir "$work/d1"
mount -t tmpfs -o size=64m tmpfs "$work/d1" || die "cannot mount a small disk" # 4 MiB of reserve
TOYSTORED=$old start_node 1 --partitions 16
wait_for 20 settled 1 1 || die "node 1 does not come up"
start_node 2 --disk "$work/hdd"
for i in 1 2; do wait_for 60 settled "$i" 2 || die "node $i is not in the layout"; done
head -c 24M /dev/urandom >"$work/large"
ts 1 put large <"$work/large" || die "put: status $?"
wait_for 60 grep -q -- '--disk is not used yet' "$work/n2.log" || fail "the log does not say why --disk is unused"
[ -z "$(ls -A "$work/hdd")" ] && [ ! -e "$work/d2/packs" ] || fail "packs were used before the upgrade"
ts 2 disks >"$work/disks"
grep -qE "^n2 +$work/hdd .* unused " "$work/disks" && grep -qE "^n2 +$work/d2 .* unknown +ok " "$work/disks" ||
    fail "the list omits the waiting disk, or miscounts the chunks: $(cat "$work/disks")"

# ---- a disk that fills up during the conversion, and stays as full as puts may make it ----
stop_node 1
files=$(value_files 1)
echo "hang 1 /packs/" >"$FAULTS_FILE"
start_faulty 1
wait_for 60 test -e "$work/d1/packs/00000001" || die "the conversion does not begin"
leave_free 0
rm "$FAULTS_FILE"
warning_raised 2 conversion_stalled
wait_for 60 is_converted 2 || fail "node 2 is not converted"
[ "$(count_bodies "$work/hdd")" = "$files" ] || fail "the disk of node 2 does not have its chunks"
kill_node 1
leave_free 4000
start_node 1
has_progressed() { [ "$(value_files 1)" -lt "$files" ]; }
wait_for 60 has_progressed || die "the conversion makes no progress in the reserve"
kill_node 1
start_node 1
wait_for 120 is_converted 1 || fail "node 1 is not converted: $(value_files 1) files are left"
warning_ended 2 conversion_stalled
same_bodies() { [ "$(contents "$work/d1")" = "$(contents "$work/hdd")" ]; }
wait_for 30 same_bodies || fail "the nodes have different bodies"
wait_for 60 settled 1 2 || die "node 1 does not come back"
ts 1 get large | cmp -s - "$work/large" || fail "the file has changed"
