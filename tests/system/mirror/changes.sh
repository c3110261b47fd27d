#!/usr/bin/env bash
# changes.sh [SEED [ROUNDS]]: random changes of a tree, kills, local changes and failovers; see changes.py.
# shellcheck source=tests/system/mirror/sites.sh
. "$(dirname "$0")/sites.sh"
rounds=3
[ -z "${TOYSTORE_LONG:-}" ] || rounds=150
repeat="$0 ${1:-1} ${2:-$rounds}"
start_site 1 near
start_site 2 far
run_python changes.py "${1:-1}" "${2:-$rounds}" || die "the mirror differs from its source"
