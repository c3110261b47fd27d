#!/usr/bin/env bash
# The memory of cp -r, undelete and rm -r at two sizes. At both, the bounded caches of recent names are still filling,
# with up to 350 bytes per name, so this only finds a table of the whole tree. tests/bench/reaping goes beyond the caches.
# shellcheck source=tests/system/trees/lib.sh
. "$(dirname "$0")/lib.sh"
start_cluster 1 --partitions 16

peak_kib() { # ARGUMENT...
    python3 -c '
import resource, subprocess, sys
subprocess.run(sys.argv[1:], check=True, stdout=sys.stderr)
print(resource.getrusage(resource.RUSAGE_CHILDREN).ru_maxrss)' toystore --node "$(host 1)" "$@" 2>>"$work/command.log"
}

# The sanitizer's quarantine would grow with the work.
export ASAN_OPTIONS=${ASAN_OPTIONS:-}:quarantine_size_mb=1
declare -A peak
for size in 2 6; do
    grow "wide$size" 1 $((size * 6000))
    grow "wide$size/many" $((size * 1000)) 1
    peak[cp$size]=$(peak_kib cp -r "wide$size" "copy$size") || die "cp -r"
    peak[rm$size]=$(peak_kib rm -r "copy$size") || die "rm -r"
    peak[undelete$size]=$(peak_kib undelete "copy$size") || die "undelete"
done
for command in cp rm undelete; do
    echo "$command: ${peak[${command}2]} KiB, then ${peak[${command}6]} KiB"
    ((peak[${command}6] - peak[${command}2] < 4 * 8000 * 500 / 1024)) || fail "the memory of $command grows"
done
