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
is_unmounted() { ! grep -qF " $work/old " /proc/mounts; }
wait_for 60 is_unmounted || die "the old mount stays"
kill -STOP "${pid_of[old]}" || die "the old mount has not waited" # how long it would wait varies

mkdir "$work/new"
mount.toystore "$work/new" -f "${storing[@]}" >>"$work/new.log" 2>&1 &
pid_of["new"]=$!
wait_for 30 grep -q "waiting for it to end" "$work/new.log" || die "the data directory is free, so this test shows nothing"
sleep 13 # a holder that is not stopping is given 10 s
kill -CONT "${pid_of[1]}" "${pid_of[2]}" "${pid_of[old]}"
wait "${pid_of[old]}" # it may have lost a write
unset "pid_of[old]"
end_clients changes
wait_for 30 answers "$work/new" || fail "the new mount does not come up"
