#!/usr/bin/env bash
# A restore overlaps hard links and files, and still gives the result of the archive's order.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
here=$(realpath "$(dirname "$0")")
start_cluster 1
start_mount m --seed "$(host 1)" --host 127.0.0.21
cd "$work" || die "no scratch directory"
python3 -B "$here/link_order.py" "$(host 1)" || fail "link_order.py: status $?"
