#!/usr/bin/env bash
# A program that follows a log, like tail -f, reads every line once, although two mounts append to it.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
start_cluster 3
start_mount a --seed "$(host 1)" --host "$(host 8)"
start_mount b --seed "$(host 1)" --host "$(host 9)"
python3 "$(dirname "$0")/follow_appends.py" "$work/a" "$work/b" || fail "the reader has not got what the file has"
