#!/usr/bin/env bash
# The cluster checks itself after a forced removal and once a week, and keeps the result.
# shellcheck source=/dev/null
. "$(dirname "$0")/common.sh"
: "${work:?}"

declare -A within
echo 0 >"$work/clock"
for i in 1 2 3 4; do
    # shellcheck disable=SC2034 # lib.sh reads it
    within[$i]="env LD_PRELOAD=$BUILD/tests/system/libfaults.so FAULTS_CLOCK=$work/clock"
done
start_cluster 4
random_file file 2000000
wait_for 20 status_has 2 '"check_result": *"never"' || fail "a new cluster has a result"

kill_node 4
wait_for 60 ts 1 remove n4 --force --no-wait || die "cannot remove the node"
wait_for 90 status_has 2 '"check_result": *"clean"' || fail "no check follows the forced removal"

skip_final_check "a chunk is deleted on purpose"
forge chunk file
for i in 1 2 3; do stop_node "$i"; done
echo $((6 * 86400)) >"$work/clock"
start_node 1
start_node 2 --http 8001
start_node 3
age() { curl -s "http://127.0.0.1:8001/.toystore/metrics" | grep -E '^toystore_check_age_seconds 51[89]...$'; }
wait_for 30 age || fail "the metrics lack the age of the check"
# A node that has just started reports "unknown" until it has read the result.
wait_for 60 status_has 3 '"check_result": *"clean"' || fail "a check has run before a week had passed"

echo $((8 * 86400)) >"$work/clock"
wait_for 90 status_has 3 '"check_lost": *1\b' || fail "no check runs after a week"
wait_for 20 status_has 1 data_lost || fail "the loss is not recorded"
