#!/usr/bin/env bash
# The memory of backups and restores does not grow with the tree, and a full TMPDIR loses nothing.
# A TMPDIR without a size limit is not full.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
here=$(realpath "$(dirname "$0")")
start_cluster 1 "${production_probes[@]}"
start_mount m --seed "$(host 1)" --host 127.0.0.21 "${production_probes[@]}"
cd "$work" || die "no scratch directory"
mkdir full unlimited || die "no directory"
mount -t tmpfs -o size=1m tmpfs full && mount -t tmpfs -o size=0 tmpfs unlimited || die "no tmpfs"
python3 -B "$here/memory.py" "$(host 1)" || fail "memory.py: status $?"
