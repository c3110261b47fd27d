#!/usr/bin/env bash
# Expiry removes a directory only if the next upload would recreate it as it was.
# shellcheck source=tests/system/s3/lifecycle/lib.sh
. "$(dirname "$0")/lib.sh"
run_with_passes kept_directories.py
