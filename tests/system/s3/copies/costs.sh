#!/usr/bin/env bash
# Restores and mirrors overlap the requests for hard links and object versions.
# shellcheck source=tests/system/s3/copies/lib.sh
. "$(dirname "$0")/lib.sh"
run_on_two_sites costs.py
