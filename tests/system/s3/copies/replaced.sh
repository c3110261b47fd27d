#!/usr/bin/env bash
# A restore whose target is replaced by another bucket.
# shellcheck source=tests/system/s3/copies/lib.sh
. "$(dirname "$0")/lib.sh"
run_on_two_sites replaced.py m
