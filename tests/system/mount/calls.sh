#!/usr/bin/env bash
# Calls that programs take for granted: link, fallocate, lseek to data and holes, O_TMPFILE, xattrs.
. "$(dirname "$0")/../lib.sh"
start_mount m --store memory
python3 "$(dirname "$0")/calls.py" "$work/m" || fail "something is not as on other file systems"
