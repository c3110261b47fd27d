#!/usr/bin/env bash
# soak.sh [SEED [RUNS]]: a mirror under continuous writes and random kills; see soak.py.
# shellcheck source=tests/system/mirror/sites.sh
. "$(dirname "$0")/sites.sh"
runs=6
[ -z "${TOYSTORE_LONG:-}" ] || runs=300
repeat="$0 ${1:-1} ${2:-$runs}"
start_site 1 near
start_site 2 far
run_python soak.py "${1:-1}" "${2:-$runs}" || die "a confirmed cut differs from the source, or a run has failed"
