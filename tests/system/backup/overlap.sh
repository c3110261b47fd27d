#!/usr/bin/env bash
# A restore overlaps the files of several directories. Counts its serial waits, and checks the order of members.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
here=$(realpath "$(dirname "$0")")
start_cluster 1
start_mount m --seed "$(host 1)" --host 127.0.0.21
cd "$work" || die "no scratch directory"
PYTHONPATH=$here/../s3/copies python3 -B "$here/overlap.py" "$(host 1)" || fail "overlap.py: status $?"
