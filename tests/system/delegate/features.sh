#!/usr/bin/env bash
# The other features of the file system work below a delegated directory. See features.py.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
start_cluster 4
start_mount h --seed "$(host 1)" -o delegate
start_mount plain --seed "$(host 1)"
python3 -B "$(dirname "$0")/features.py" "$work" || fail "features.py"
