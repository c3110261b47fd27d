#!/usr/bin/env bash
# A mount that stores data is ended without a quorum, and keeps its data directory while it waits for one.
# A new mount waits for it.
# shellcheck source=tests/system/stop/common.sh
. "$(dirname "$0")/common.sh"

start_cluster 2 --partitions 16
storing=(--data "$work/d3" --host "$(host 3)" --name n3 --seed "$(host 1)" --partitions 16 -o timeout=30
    --probe-interval 5000)
start_mount old "${storing[@]}"
wait_for 60 settled 1 3 || die "the mount does not join"
mkdir "$work/old/bucket"
start_clients changes churn "$work/old/bucket"{,,,}
kill -STOP "${pid_of[1]}" "${pid_of[2]}"
touch "$work/changes.end"
kill -TERM "${pid_of[old]}"

mkdir "$work/new"
mount.toystore "$work/new" -f "${storing[@]}" >>"$work/new.log" 2>&1 &
pid_of["new"]=$!
began=$SECONDS
wait "${pid_of[old]}" # it may have lost a write
unset "pid_of[old]"
((SECONDS - began > 11)) || fail "the old mount has ended after $((SECONDS - began)) s, so this test shows nothing"
kill -CONT "${pid_of[1]}" "${pid_of[2]}"
end_clients changes
wait_for 60 answers "$work/new" || fail "the new mount does not come up"
skip_final_check "writes without a quorum may be lost"
