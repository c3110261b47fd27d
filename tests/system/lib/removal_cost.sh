# shellcheck shell=bash disable=SC2154,SC2034 # lib.sh sets some variables, and callers read others
# removal_cost.sh: measures `rm -rf` of files of 40 KB through a mount of three nodes, after a snapshot.

# Starts the nodes, whose syncs are counted (sync_count.c), and the mount $work/m.
start_counted_cluster() {
    local i
    for i in 1 2 3; do
        within["$i"]="env LD_PRELOAD=$BUILD/tests/system/libsync_count.so${LD_PRELOAD:+:$LD_PRELOAD}"
        within["$i"]+=" SYNC_COUNT=$work/syncs ASAN_OPTIONS=${ASAN_OPTIONS:-}:verify_asan_link_order=0"
    done
    start_cluster 3 "${production_probes[@]}" --handoff-interval 1000
    start_mount m --seed "$(host 1)" "${production_probes[@]}"
}

# Creates $work/m/tree, with 1,000 files in each directory. Each file has one chunk.
create_chunked_files() { # COUNT
    python3 -c '
import os, sys
from concurrent.futures import ThreadPoolExecutor
top, count = sys.argv[1], int(sys.argv[2])
def fill(first):
    os.makedirs(f"{top}/{first}")
    for number in range(first, min(first + 1000, count)):
        with open(f"{top}/{first}/{number}", "wb") as file:
            file.write(os.urandom(40000))
with ThreadPoolExecutor(4) as pool:
    list(pool.map(fill, range(0, count, 1000)))' "$work/m/tree" "$1"
}

# Prints the sum of a number in the status of the three nodes.
sum_of_nodes() { # KEY
    local i sum=0
    for i in 1 2 3; do sum=$((sum + $(ts "$i" status --json | json_number "$1"))); done
    echo $sum
}

cpu_ms() {
    local pid
    for pid in "${pid_of[@]}"; do cat "/proc/$pid/stat"; done |
        awk -v hz="$(getconf CLK_TCK)" '{ sub(/^.*\) /, ""); all += $12 + $13 } END { printf "%.0f\n", all * 1000 / hz }'
}

# The snapshot keeps every deleted chunk, so their number shows when the cleanup has ended.
await_deleted_chunks() { # COUNT
    local deleted=0 before idle_s=0
    sleep 5 # chunks stay so long for readers, and each question costs requests
    while ((deleted < 3 * $1)); do
        sleep 1
        before=$deleted deleted=$(sum_of_nodes deleted_chunks_kept)
        idle_s=$((deleted > before ? 0 : idle_s + 1))
        ((idle_s < 60)) || die "the cleanup has stopped after $deleted of $((3 * $1)) copies of chunks"
    done
}

prepare_removal() { # COUNT
    create_chunked_files "$1" || die "the files cannot be created"
    ts 1 snapshot before-removal >/dev/null || die "no snapshot is taken"
}

# Removes the files. Sets `requests`, `syncs` and `used_cpu_ms` to the totals of all processes, from the start of rm
# until the last chunk is deleted. They include the background work of that time.
measure_removal() { # COUNT
    requests=$(sum_of_nodes requests_served) syncs=$(stat -c %s "$work/syncs") used_cpu_ms=$(cpu_ms)
    rm -rf "$work/m/tree" || die "rm -rf exits with $?"
    await_deleted_chunks "$1"
    used_cpu_ms=$(($(cpu_ms) - used_cpu_ms))
    syncs=$(($(stat -c %s "$work/syncs") - syncs))
    requests=$(($(sum_of_nodes requests_served) - requests))
}

per_file() { awk -v total="$1" -v files="$2" 'BEGIN { printf "%.2f", total / files }'; } # TOTAL COUNT
