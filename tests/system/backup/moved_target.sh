#!/usr/bin/env bash
# Restores whose directories are renamed or removed meanwhile; see moved_target.py.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
start_cluster 1
start_mount m --seed "$(host 1)" --host 127.0.0.21
NODE=$(host 1) python3 -B "$(dirname "$0")/moved_target.py" "$work/m" || fail "a restore hides missing files"
