#!/usr/bin/env bash
# The version of a directory object expires only once the directory is deleted and its lock has ended.
# shellcheck source=tests/system/s3/lifecycle/lib.sh
. "$(dirname "$0")/lib.sh"
run_with_passes locked_directories.py
