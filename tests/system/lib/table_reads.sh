# shellcheck shell=bash disable=SC2154 # lib.sh sets the variables
# table_reads.sh: counts, delays and holds the reads of node 1's database (table_reads.c).

# watch_table_reads CACHE_BYTES: for the later starts of node 1.
watch_table_reads() {
    within[1]="env LD_PRELOAD=$BUILD/tests/system/libtable_reads.so${LD_PRELOAD:+:$LD_PRELOAD}"
    within[1]+=" TABLE_READS=$work/table-reads TABLE_CACHE_BYTES=$1"
    within[1]+=" ASAN_OPTIONS=${ASAN_OPTIONS:-}:verify_asan_link_order=0"
}

declare -A table_reads_offset=([on_loop]=0 [on_threads]=8 [running]=16 [delay_us]=24 [held]=32)

table_reads() { od -An -tu8 -j "${table_reads_offset[$1]}" -N 8 "$work/table-reads" | tr -d ' '; } # FIELD

set_table_reads() { # FIELD NUMBER
    python3 -c 'import os, struct, sys
os.pwrite(os.open(sys.argv[1], os.O_WRONLY), struct.pack("Q", int(sys.argv[3])), int(sys.argv[2]))' \
        "$work/table-reads" "${table_reads_offset[$1]}" "$2"
}

# restart_uncached [options]: a start writes the log into tables, and leaves the caches empty.
restart_uncached() {
    stop_node 1 || die "node 1 stops with status $?"
    start_node 1 "$@"
    wait_for 60 settled 1 1 || die "node 1 does not come back"
}
