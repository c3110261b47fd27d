#!/usr/bin/env bash
# `rm -rf` of uncached files of 40 KB in a snapshot reads at most one block of a node's database for 4 files, including
# the cleanup. A small store has these rows in memory, so each read is a cost that only a large store has.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/system/lib/removal_cost.sh
. "$system_tests/lib/removal_cost.sh"
# shellcheck source=tests/system/lib/table_reads.sh
. "$system_tests/lib/table_reads.sh"
files=1000

all_reads() { echo $(($(table_reads on_loop) + $(table_reads on_threads))); }
are_chunks_deleted() { [ "$(ts 1 status --json | json_number deleted_chunks_kept)" = $files ]; }

watch_table_reads $((16 << 20))
start_cluster 2 "${production_probes[@]}"
start_mount m --seed "$(host 1)" "${production_probes[@]}"

# A replicated database gets large blocks at 8 MiB. The padding must go again, or the scrub would read it.
keep_no_snapshots "$(host 1)"
mkdir "$work/m/padding"
head -c $((16 << 20)) /dev/urandom | split -a 3 -b 30000 - "$work/m/padding/" || die "the padding cannot be written"
wait_for 20 grep -qr --include 'OPTIONS-*' '^ *block_size=16384' "$work/d1/db" || fail "the blocks stay small"
rm -r "$work/m/padding"
ts 1 config history on >/dev/null || die "history stays off"

create_chunked_files $files || die "the files cannot be created"
ts 1 snapshot before-removal >/dev/null || die "no snapshot is taken"
umount "$work/m" && wait "${pid_of[m]}"
stop_node 1 || die "node 1 stops with status $?"
start_node 1 "${production_probes[@]}"
wait_for 60 settled 1 2 || die "node 1 does not come back"
start_mount m --seed "$(host 1)" "${production_probes[@]}"

before=$(all_reads)
rm -rf "$work/m/tree" || die "rm -rf exits with $?"
wait_for 60 are_chunks_deleted || die "the cleanup does not end"
reads=$(($(all_reads) - before))
echo "$reads reads of tables for $files files"
((reads > 0)) || fail "the counter misses the reads"
((4 * reads <= files)) || fail "$reads reads are over one for 4 files"
