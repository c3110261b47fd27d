#!/usr/bin/env bash
# The garbage that a command or an unmount has left to the nodes is not leaked, also after their restart.
# shellcheck source=/dev/null
. "$(dirname "$0")/common.sh"
: "${work:?}"
declare -A pid_of

start_cluster 1 --partitions 16
keep_no_snapshots "$(host 1)"
start_mount m --seed "$(host 1)"
random_file by_command 3000000
random_file by_mount 3000000
rm "$work/m/by_mount"
umount "$work/m"
wait "${pid_of[m]}"
ts 1 rm by_command
deleted_ms=$(now_ms)
stop_node 1

is_old() { (($(now_ms) - deleted_ms > 7000)); } # too old for a check to expect it in a process
wait_for 20 is_old
start_cluster 1
run_check 0 1
expect_result unreferenced_chunks 0

is_freed() { [ "$(ts 1 check --json | json_number stored_chunks)" = 0 ]; }
wait_for 60 is_freed || fail "the garbage stays"
