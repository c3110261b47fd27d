#!/usr/bin/env bash
# Locks that differ between a bucket and its mirror or restore.
# shellcheck source=tests/system/s3/copies/lib.sh
. "$(dirname "$0")/lib.sh"
run_on_two_sites locks.py near
