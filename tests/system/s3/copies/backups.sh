#!/usr/bin/env bash
# The settings, versions and locks of buckets in backups.
# shellcheck source=tests/system/s3/copies/lib.sh
. "$(dirname "$0")/lib.sh"
run_on_two_sites backups.py
