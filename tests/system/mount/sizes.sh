#!/usr/bin/env bash
# What one mount changes is read whole in another one, however much the kernel remembers.
. "$(dirname "$0")/../lib.sh"
start_cluster 1
start_mount writer --seed "$(host 1)"
start_mount reader --seed "$(host 1)"
python3 "$(dirname "$0")/sizes.py" "$work/writer" "$work/reader" || fail "a file was cut"
