#!/usr/bin/env bash
# No restore, undelete or mirror makes a bucket public in silence.
# shellcheck source=tests/system/s3/copies/lib.sh
. "$(dirname "$0")/lib.sh"
run_on_two_sites public.py
