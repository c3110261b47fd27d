#!/usr/bin/env bash
# On a full disk, a copy leaves nothing, and a removal succeeds.
# shellcheck source=tests/system/trees/lib.sh
. "$(dirname "$0")/lib.sh"
mkdir "$work/d1"
mount -t tmpfs -o size=128m tmpfs "$work/d1" || die "no tmpfs"
start_cluster 1 --partitions 16
grow small 2 100 20000
grow large 2 20 1000000
used_mebibytes() { du -sm "$work/d1" --exclude filler | awk '{ print $1 }'; }
before=$(used_mebibytes)
head -c 1G /dev/zero >"$work/d1/filler" 2>/dev/null
is_full() { ! head -c 20000 /dev/urandom | toystore put probe 2>/dev/null; }
wait_for 60 is_full || die "the disk is not full"

toystore cp -r small copy 2>"$work/cp.log" && fail "a copy fits"
grep -qi 'space\|full' "$work/cp.log" || fail "the cause is not named"
toystore ls | grep 'copy\|clone' && fail "the copy has left something"
says 0 "removed small" rm -r small
says 0 "removed large" rm -r --no-snapshot large
has_shrunk() { (($(used_mebibytes) < before - 30)); }
toystore config history off >/dev/null || fail "the snapshots cannot be deleted"
wait_for 120 has_shrunk || fail "the space does not come back"
ends_clean "in the end"
