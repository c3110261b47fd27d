#!/usr/bin/env bash
# A backlog that meets a full disk is kept and retried. See full_disk.py.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
mkdir "$work/d1"
mount -t tmpfs -o size=400m tmpfs "$work/d1" || die "no tmpfs"
start_cluster 1
start_mount h --seed "$(host 1)" -o delegate
python3 -B "$(dirname "$0")/full_disk.py" "$work" || fail "full_disk.py"
