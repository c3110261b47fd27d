#!/usr/bin/env bash
# While a new node with a slow disk fetches its chunks, every member shows the progress, rate and
# expected end, and so do the commands that wait. A node that does not answer makes the end unknown.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"

progress='^rebalance: [0-9]* % done; .*iB left at .*B/s; ends in about [0-9]'
shows() { toystore --node "$1" status 2>/dev/null | grep "$2"; }
has_figures() {
    ts 1 status --json | python3 -c '
import json, sys
it = json.load(sys.stdin)["health"]["rebalance"]
assert 0 < it["percent_done"] < 100 and 0 < it["bytes_left"] <= 800 * 50000 and it["advancing"], it
assert it["bytes_per_s"] > 0 and it["seconds_left"] > 0 and it["unknown_because"] is None, it'
}

start_cluster 2 --partitions 16 "${production_probes[@]}"
start_mount m --seed "$(host 1)" "${production_probes[@]}"
head -c $((800 * 40000)) /dev/urandom | split -b 40000 - "$work/m/file-" || die "cannot write the files"
ts 1 status --wait 120 >/dev/null 2>&1 || die "the cluster is not at rest"
! shows "$(host 1)" '^rebalance' || fail "progress without a rebalance"

echo "delay 3000 /packs/" >"$work/fault"
LD_PRELOAD=$BUILD/tests/system/libfaults.so FAULTS_DIRECTORY=$work/d3 FAULTS_FILE=$work/fault \
    start_node 3 "${production_probes[@]}"
for member in "$(host 1)" "$(host 3)" "$(mount_address m 127.0.0.1)"; do
    wait_for 60 shows "$member" "$progress" || fail "no progress at $member: $(toystore --node "$member" status 2>&1)"
done
wait_for 30 has_figures || fail "no figures in JSON"

kill -STOP "${pid_of[3]}"
! shows "$(host 1)" 'ends in' || fail "an end, although n3 is stopped"
kill -CONT "${pid_of[3]}"

ts 1 status --wait 600 >"$work/waited" 2>&1 &
waiting=$!
wait_for 60 grep -q "$progress" "$work/waited" || fail "status --wait shows no progress: $(cat "$work/waited")"
rm "$work/fault"
wait $waiting || fail "status --wait: $?"
! shows "$(host 1)" '^rebalance' || fail "progress after the end"
