#!/usr/bin/env bash
# A mount that has read no page of a sparse file still tells an overwrite from a write into a hole: at
# a full quota, it allows the first and refuses the second.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
start_cluster 1
start_mount a --seed "$(host 1)"
start_mount b --seed "$(host 1)"
mkdir "$work/a/vm"

# write FILE FIRST END STEP: writes 512 bytes at each of these multiples of 512.
write() {
    python3 -c '
import os, sys
file = os.open(sys.argv[1], os.O_WRONLY | os.O_CREAT)
for sector in range(*map(int, sys.argv[2:])):
    os.pwrite(file, os.urandom(512), 512 * sector)
os.fsync(file)' "$@"
}
write "$work/a/vm/image" 0 40000 4 || die "the image cannot be written"
ts 1 quota vm 1M || die "no quota can be set"
is_full() { [ "$(df --output=avail "$work/b/vm" | tail -n 1)" -eq 0 ]; }
touch "$work/b/vm/other" 2>/dev/null
wait_for 30 is_full || die "the quota is not full"

write "$work/b/vm/image" 0 10000 4 || fail "an overwrite is refused"
write "$work/b/vm/image" 30001 30002 1 2>"$work/error" && fail "a write into a hole is allowed"
grep -q 'Disk quota exceeded' "$work/error" || fail "another error: $(cat "$work/error")"
