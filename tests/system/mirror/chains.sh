#!/usr/bin/env bash
# Backups and mirrors of a receiver's directory, and the access that a receiver gives; see chains.py.
# shellcheck source=tests/system/mirror/sites.sh
. "$(dirname "$0")/sites.sh"
start_site 1 near
start_site 2 far
run_python chains.py || die "a copy differs from the receiver's last confirmed cut"
