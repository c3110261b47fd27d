#!/usr/bin/env bash
# A piped backup with an index counts as a success for status only once it is confirmed.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
start_cluster 1 --partitions 16
cd "$work" || die "no scratch directory"
status_has() { ts 1 status 2>&1 | grep -- "$1"; }
piped() { ts 1 backup - "$@" 2>said | cat >/dev/null; }
ts 1 put dir/file text || die "put"

ts 1 backup none/all.tar 2>/dev/null && fail "a backup into no directory succeeds"
piped --index index
piped dir --index part
ts 1 backup --confirm part || fail "the backup of a directory cannot be confirmed"
status_has "^last backup: none" || fail "an unconfirmed backup counts: $(ts 1 status 2>&1)"
status_has "the backup has failed" || fail "an unconfirmed backup ends the warning"

# ---- without the cluster, only the index advances
ts 7 backup --confirm index 2>said || fail "the confirmation needs a node: $(cat said)"
grep -q "does not count it" said || fail "the confirmation says: $(cat said)"
[ ! -e index.pending ] || fail "the index has not advanced"
status_has "^last backup: none" || fail "the backup counts: $(ts 1 status 2>&1)"

piped --index index
ts 1 backup --confirm index 2>said || fail "confirm: $(cat said)"
[ ! -s said ] || fail "the confirmation says: $(cat said)"
status_has "^last backup: [0-9] min ago" || fail "a confirmed backup does not count: $(ts 1 status 2>&1)"
! status_has "the backup has failed" || fail "a confirmed backup leaves the warning"
