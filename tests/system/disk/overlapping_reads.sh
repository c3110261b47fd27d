#!/usr/bin/env bash
# The reads of 32 uncached gets or puts run at once, and delay neither a cached request nor a stop.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/system/lib/table_reads.sh
. "$system_tests/lib/table_reads.sh"
# shellcheck source=tests/system/lib/threads.sh
. "$system_tests/lib/threads.sh"
load() { "$BUILD/tests/bench/rpc_load" "$(host 1)" 3001 "$1" 32 32 4000 "$2" 32 down >/dev/null; } # put|get PREFIX
are_running() { table_reads running && (($(table_reads running) >= $1)); }

watch_table_reads 1
start_cluster 1
for prefix in get- put- stop-; do load put "$prefix" || die "cannot store the keys"; done
restart_uncached --handoff-interval 600000 # no scrub, whose reads would get some of the records cached
ts 1 put cached value || die "put: status $?"

for operation in get put; do
    set_table_reads held 1
    load "$operation" "$operation-" &
    client=$!
    wait_for 20 are_running 32 || fail "the reads of 32 ${operation}s do not overlap"
    ts 1 put cached "$operation" || fail "a cached put waits for other ${operation}s"
    [ "$(ts 1 get cached)" = "$operation" ] || fail "a cached get waits for other ${operation}s"
    set_table_reads held 0
    wait "$client" || fail "the ${operation}s fail"
done

set_table_reads held 1
load get stop- 2>/dev/null &
wait_for 20 are_running 32 || fail "the last reads do not overlap"
kill -TERM "${pid_of[1]}"
is_closed() { ! ss -Htln src "$(host 1):3001" | grep .; }
wait_for 60 is_closed || fail "the node does not stop while it reads"
set_table_reads held 0
wait "${pid_of[1]}" || fail "the node stops with status $?"
start_node 1
wait_for 20 settled 1 1 || die "node 1 does not come back"
load get stop- || fail "the keys are gone"
no_sanitizer_report
