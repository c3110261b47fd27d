#!/usr/bin/env bash
# On a full disk, a copy leaves nothing, and a removal succeeds.
# shellcheck source=tests/system/trees/lib.sh
. "$(dirname "$0")/lib.sh"
mkdir "$work/d1"
mount -t tmpfs -o size=128m tmpfs "$work/d1" || die "no tmpfs"
start_cluster 1 --partitions 16
grow small 2 100 20000
grow large 2 20 1000000
grow labelled 2 3 40000
start_mount m --seed "$(host 1)"
setfattr -n user.label -v "$(printf '%03000d' 0)" "$work/m/labelled" || die "no extended attribute"
umount "$work/m"
toystore snapshot keeps-the-disk-full >/dev/null || die "no snapshot"
python3 "$trees_tests/archive.py" 10 1000 20000 2>/dev/null | toystore restore - filler >"$work/fill.log" 2>&1 &&
    die "the disk does not fill up"

toystore cp -r small copy 2>"$work/cp.log" && fail "a copy fits"
grep -qi 'space\|full' "$work/cp.log" || fail "the cause is not named"
toystore ls | grep 'copy\|clone' && fail "the copy has left something"
# The entry of this directory is too large to be written again in the trash.
says 0 "deleted one by one" rm -r labelled
says 1 "" ls labelled
toystore rm -r small 2>"$work/rm.log" || fail "rm -r exits with $?"
grep -q 'removed small; there is no undo' "$work/rm.log" || fail "rm -r promises an undo on a full disk"
grep -q 'removing small.* undo' "$work/rm.log" || fail "rm -r does not say first that there is no undo"
says 0 "removed large" rm -r --no-wait large
says 0 "removed filler" rm -r filler
toystore snapshot --release keeps-the-disk-full || fail "the snapshot is not released"
has_room() { head -c 50M /dev/urandom | toystore put new; }
wait_for 60 has_room || die "the space does not come back"
ends_clean "in the end"
