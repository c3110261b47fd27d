#!/usr/bin/env bash
# A restore imports many object versions at once: kills, other writers and quotas in the middle of that.
# shellcheck source=tests/system/s3/copies/lib.sh
. "$(dirname "$0")/lib.sh"
run_on_two_sites batches.py
