#!/usr/bin/env bash
# A repair that provably keeps everything records no loss, even on a single node. One that may have skipped data does.
# shellcheck source=tests/system/recovery/common.sh
. "$(dirname "$0")/common.sh"

start_cluster 1 --partitions 32
put_keys 1 key 5
stop_node 1
echo corrupt >"$work/d1/db/CURRENT"
start_cluster 1
grep -q "salvaging" "$work/n1.log" || die "the database was not repaired"
check_keys 1 key 5 || fail "keys are missing"
ts 1 losses || fail "a complete repair records a loss"

put_keys 1 later 5
stop_node 1
truncate -s 0 "$work"/d1/db/*.log
start_cluster 1
wait_for 20 lists_loss 1 " outdated: .*parts of its database were unreadable" || fail "a lost log records no loss"
