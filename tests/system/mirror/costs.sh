#!/usr/bin/env bash
# costs.sh [MIB [FILES]]: the bytes that a mirror sends for small changes of large things; see costs.py.
# shellcheck source=tests/system/mirror/sites.sh
. "$(dirname "$0")/sites.sh"
mib=12 files=100
[ -z "${TOYSTORE_LONG:-}" ] || mib=1024 files=10000
start_site 1 near
start_site 2 far
run_python costs.py "${1:-$mib}" "${2:-$files}" || die "the mirror sends too much, or the wrong data"
