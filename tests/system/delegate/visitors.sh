#!/usr/bin/env bash
# Every entry point sees a file that a mount with -o delegate has just closed. See visitors.py.
# shellcheck source=tests/system/s3/lib.sh
. "$(dirname "$0")/../s3/lib.sh"
start_s3_cluster 3
start_mount h --seed "$(host 1)" --host "$(host 7)" --http "$(host 7):8001" -o delegate
start_mount plain --seed "$(host 1)" --host "$(host 8)" --http "$(host 8):8001"
start_mount other --seed "$(host 1)" -o delegate
start_mount uncached --seed "$(host 1)" -o delegate,cache=none
start_mount exported --seed "$(host 1)" -o delegate,export
mkdir "$work/plain/bucket"
start_mount part --seed "$(host 1)" -o root=bucket,ro
python3 "$(dirname "$0")/visitors.py" "$work" || fail "visitors.py"
for mount in uncached exported; do
    grep -q "delegate has no effect" "$work/$mount.log" || fail "no warning from the mount $mount"
done
