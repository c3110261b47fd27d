#!/usr/bin/env bash
# The requests and bytes of a lifecycle pass grow no faster than the versions of a key.
# shellcheck source=tests/system/s3/lifecycle/lib.sh
. "$(dirname "$0")/lib.sh"
run_with_passes pass_cost.py
