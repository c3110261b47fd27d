#!/usr/bin/env bash
# against_tar.sh [FIRST_SEED [COUNT]]: restore against GNU tar; see against_tar.py.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
start_cluster 1
start_mount m --seed "$(host 1)" --host 127.0.0.21 -o acl
mkdir "$work/scratch"
NODE=$(host 1) python3 -B "$(dirname "$0")/against_tar.py" "$work/m" "$work/scratch" "${1:-1}" "${2:-40}" ||
    fail "restore differs from GNU tar"
