#!/usr/bin/env bash
# A disk with the only copies is given up. Nothing waits for it, and its warning lasts until their loss is acknowledged.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
skip_final_check "the only copy of a file is destroyed"
mkdir "$work/old" "$work/new"
start_node 1 --partitions 16 --disk "$work/old"
wait_for 30 settled 1 1 || die "the node does not come up"
head -c 200000 /dev/urandom | ts 1 put file || die "put"
stop_node 1
rm -r "$work/old"
start_node 1 --partitions 16 --disk "$work/new"
wait_for 60 lists_loss 1 '^    file$' || die "the loss is not recorded"
warning_field 1 disk_failed line | grep -q "no other node has its chunks" ||
    fail "the disk is not reported as the only one with its chunks: $(ts 1 status 2>&1 >/dev/null)"
ts 1 check >"$work/said" 2>&1
grep -q "^file: lost" "$work/said" || fail "check says: $(cat "$work/said")"
timeout 30 toystore --node "$(host 1):3001" snapshot late >"$work/said" 2>&1 || fail "snapshot: $(cat "$work/said")"
acknowledge_losses 1
wait_for 20 ts 1 status || fail "status says: $(ts 1 status 2>&1 >/dev/null)"
ts 1 backup "$work/all.tar" 2>"$work/said" || fail "the backup says: $(cat "$work/said")"
