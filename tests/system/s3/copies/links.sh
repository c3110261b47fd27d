#!/usr/bin/env bash
# Backups and mirrors of versioned objects whose files have hard links.
# shellcheck source=tests/system/s3/copies/lib.sh
. "$(dirname "$0")/lib.sh"
run_on_two_sites links.py m
