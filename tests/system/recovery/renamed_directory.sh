#!/usr/bin/env bash
# The only node is rolled back, under a running mount, to before a directory was renamed. A process that works in the
# directory finds it under its original name, and the mount does not recreate it under the later one.
# shellcheck source=tests/system/recovery/common.sh
. "$(dirname "$0")/common.sh"

start_cluster 1 --partitions 16
start_mount a --seed "$(host 1)"
mkdir -p "$work/a/first" "$work/a/later" || die "mkdir"
echo old >"$work/a/first/old"
sync "$work/a/first/old" "$work/a/first" "$work/a" || die "sync"
take_image 1
cd "$work/a/first" || die "cd"
mv "$work/a/first" "$work/a/later/second" || die "mv"
sync "$work/a/later" || die "sync"
outrun_image 1
kill_node 1
restore_image 1
start_node 1
wait_for 60 is_well_once_acknowledged 1 || die "the restored node does not become healthy"

wait_for 30 touch new || die "cannot create a file in the working directory"
cd /
[ "$(ts 1 ls first | xargs)" = "new old" ] || fail "the directory has: $(ts 1 ls first)"
[ -z "$(ts 1 ls later)" ] || fail "the directory has a second name: later/$(ts 1 ls later)"
