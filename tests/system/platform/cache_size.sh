#!/usr/bin/env bash
# --cache-size reaches the database from each entry point, and the descriptor limit bounds the open tables.
. "$(dirname "$0")/../lib.sh"

start_node 1 --cache-size 32
wait_for 20 grep -q "up to 10 MiB for blocks, 10 MiB for records, 12 MiB for memtables.* --cache-size" "$work/n1.log" ||
    fail "the sizes are not logged"
stop_node 1

echo "cache-size = 64" >"$work/conf"
within[1]="prlimit --nofile=1024"
start_node 1 --config "$work/conf"
wait_for 20 grep -q "24 MiB for memtables, and 256 open tables" "$work/n1.log" || fail "--config and ulimit"
stop_node 1
grep -qx " *max_open_files=256" "$work"/d1/db/OPTIONS-* || fail "RocksDB has another limit"

start_mount m --data "$work/d2" --host "$(host 2)" -o cache-size=16
grep -qx " *db_write_buffer_size=$((6 << 20))" "$work"/d2/db/OPTIONS-* || fail "-o cache-size"

toystored --data "$work/d3" --cache-size 2G 2>"$work/said" && fail "a unit is accepted"
grep -q "must be a number of MiB from 16" "$work/said" || fail "it says $(cat "$work/said")"
