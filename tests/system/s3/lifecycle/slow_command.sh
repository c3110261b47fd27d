#!/usr/bin/env bash
# What a command writes from a machine with a slow clock does not expire early.
# shellcheck source=tests/system/s3/lifecycle/lib.sh
. "$(dirname "$0")/lib.sh"
run_with_passes slow_command.py
