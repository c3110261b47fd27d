#!/usr/bin/env bash
# The only node is rolled back, just after a mount has removed a directory, to a time when that had another name. The
# mount's second look finds the directory's old entries, and must not recreate it under the name that it has removed.
# shellcheck source=tests/system/recovery/common.sh
. "$(dirname "$0")/common.sh"

start_cluster 1 --partitions 16
start_mount a --seed "$(host 1)"
mkdir -p "$work/a/first" "$work/a/later" || die "mkdir"
echo old >"$work/a/first/old"
sync "$work/a/first/old" "$work/a/first" "$work/a" || die "sync"
take_image 1
mv "$work/a/first" "$work/a/later/second" || die "mv"
outrun_image 1
# This mount knows only the second name.
start_mount b --seed "$(host 1)" -o timeout=8
rm -r "$work/b/later/second" || die "rm"
kill_node 1
restore_image 1
start_node 1
wait_for 60 is_well_once_acknowledged 1 || die "the restored node does not become healthy"

has_second_name() { [ -n "$(ts 1 ls later)" ]; }
# The second look comes one second after the mount's timeout.
! wait_for 12 has_second_name || fail "the directory has a second name: later/$(ts 1 ls later)"
[ "$(ts 1 ls first)" = old ] || fail "the directory has: $(ts 1 ls first)"
