#!/usr/bin/env bash
# A counter under flock(2), raised by processes of two mounts while one of the mounts is killed and started
# again, and a node too: it is exact.
. "$(dirname "$0")/../lib.sh"
fast=(--probe-interval 100)
times=40
[ -z "${TOYSTORE_LONG:-}" ] || times=1250
mount_b() { start_mount b --seed "$(host 2)" --host 127.0.0.22 "${fast[@]}"; }

start_cluster 3 "${fast[@]}"
start_mount a --seed "$(host 1)" --host 127.0.0.21 "${fast[@]}"
mount_b
echo '{}' >"$work/a/counter"
counted() { # MOUNT WORKER: has it raised the number?
    python3 -c 'import json, sys; sys.exit(json.load(open(sys.argv[1])).get(sys.argv[2], 0) == 0)' \
        "$work/$1/counter" "$2"
}

jobs=()
for worker in 1 2 3 4; do
    for mount in a b; do
        python3 "$(dirname "$0")/lock_counter.py" "$work/$mount/counter" "$mount$worker" $times &
        jobs+=($!)
    done
done
wait_for 30 counted a b1 || fail "nobody counts in mount b"
kill -9 "${pid_of[b]}"
wait "${pid_of[b]}" 2>/dev/null
umount -l "$work/b"
mount_b
kill_node 3
wait_for 30 counted b a1 || fail "nobody counts in mount a"
start_node 3 "${fast[@]}"
for job in "${jobs[@]}"; do
    wait "$job" || fail "a worker ended with $?"
done
for mount in a b; do
    python3 -c 'import json, sys
counts = json.load(open(sys.argv[1]))
sys.exit(0 if len(counts) == 8 and set(counts.values()) == {int(sys.argv[2])} else str(counts))' \
        "$work/$mount/counter" $times || fail "mount $mount: not $times each"
done
