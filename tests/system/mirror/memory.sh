#!/usr/bin/env bash
# The memory of a mirror and of toystore diff does not grow with the tree; see memory.py.
# shellcheck source=tests/system/mirror/sites.sh
. "$(dirname "$0")/sites.sh"
start_site 1 near --partitions 16
start_site 2 far --partitions 16
run_python memory.py || die "the memory grows with the tree, or the mirror is wrong"
