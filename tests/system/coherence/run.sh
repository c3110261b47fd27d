#!/usr/bin/env bash
# run.sh [OPTION...] [SEED...]: random reads and writes of every kind, through three mounts, the command line, HTTP and
# S3, must agree with a local directory as far as toystore-semantics(7) promises. --help lists the options.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
python3 -B "$(dirname "$0")/main.py" --programs "$BUILD" --work "$work" "$@"
