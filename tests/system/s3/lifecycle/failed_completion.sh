#!/usr/bin/env bash
# A lifecycle rule aborts an upload whose completion has failed after it gathered the parts.
# shellcheck source=tests/system/s3/lifecycle/lib.sh
. "$(dirname "$0")/lib.sh"
run_with_passes failed_completion.py
