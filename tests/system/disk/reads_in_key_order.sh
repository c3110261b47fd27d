#!/usr/bin/env bash
# With a cold database, gets in name order are read ahead, and a repair reads each block about once
# per pass over the records, instead of once per record.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/system/lib/table_reads.sh
. "$system_tests/lib/table_reads.sh"
options=(--handoff-interval 600000) # no background scrub
small_files=12000
load() { "$BUILD/tests/bench/rpc_load" "$(host 1)" 3001 "$1" "$2" "$3" "$4" "$5" "$2" >/dev/null; } # put|get COUNT IN_FLIGHT SIZE PREFIX
has_read() { (($(table_reads on_threads) - before >= $1)); }

watch_table_reads $((1 << 20))
start_cluster 1 "${options[@]}"
keep_no_snapshots "$(host 1)"
for tens in {0..3}; do load put 10 1 5000 "block-$tens" || die "cannot store the keys"; done
load put "$small_files" 32 200 small- || die "cannot store the keys"
restart_uncached "${options[@]}"

# Each of these keys has its own block.
ts 1 get block-39 >/dev/null || fail "get: status $?"
before=$(table_reads on_threads)
load get 10 1 5000 block-0 || fail "the gets fail"
wait_for 20 has_read 25 || fail "10 gets in name order have read only $(($(table_reads on_threads) - before)) blocks"
set_table_reads held 1
timeout 20 "$BUILD/tests/bench/rpc_load" "$(host 1)" 3001 get 5 1 5000 block-1 >/dev/null ||
    fail "the next gets wait for the disk"
set_table_reads held 0

before=$(table_reads on_threads)
ts 1 repair >/dev/null || fail "repair: status $?"
reads=$(($(table_reads on_threads) - before))
echo "repair: $reads reads for $small_files files"
((reads * 100 <= small_files * 35)) || fail "the repair has read $reads blocks for $small_files files"
