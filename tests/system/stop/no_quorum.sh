#!/usr/bin/env bash
# The quorum goes while files are replaced and deleted. A node and a mount then stop, and another mount goes on.
# Their cleanups are finished later, so that a repair brings no deleted file back.
# shellcheck source=tests/system/stop/common.sh
. "$(dirname "$0")/common.sh"

start_s3_cluster 3 --partitions 16
keep_no_snapshots "$(host 1)"
s3 1 PUT /bucket || die "no bucket"
# No sweep of a session frees the chunks of a command that has ended cleanly.
for name in ends stays s3; do
    head -c 3000000 /dev/urandom | ts 1 put "bucket/old-$name" || die "cannot write a file"
done
stop_node 1
start_node 1 "${servers[@]}"
wait_for 30 settled 1 3 || die "node 1 does not return"
start_mount ends --seed "$(host 1)" -o timeout=3
start_mount stays --seed "$(host 1)" -o timeout=3

start_clients changes churn s3 s3 http rpc "$work/ends/bucket" "$work/stays/bucket"
s3 1 DELETE /bucket/old-s3 || die "cannot delete an object"
rm "$work/ends/bucket/old-ends" "$work/stays/bucket/old-stays" || die "cannot delete files"
kill -STOP "${pid_of[2]}" "${pid_of[3]}"
touch "$work/changes.end"
began=$SECONDS
kill -TERM "${pid_of[ends]}"
stop_node 1 || fail "the node ends with status $?"
((SECONDS - began < 60)) || fail "the stop took $((SECONDS - began)) s"
wait "${pid_of[ends]}" # it may have lost a write
unset "pid_of[ends]"
end_clients changes
for log in n1 ends; do
    grep -q "are unfinished" "$work/$log.log" || fail "$log has left nothing, so this test shows nothing"
done

kill -CONT "${pid_of[2]}" "${pid_of[3]}"
start_node 1
for node in 1 2 3; do wait_for 60 settled $node 3 || die "node $node does not return"; done
ts 1 repair >"$work/repair.log" 2>&1 || fail "repair: status $?"
! grep "lost+found" "$work/repair.log" || fail "deleted files have returned"
is_tidy 1 || fail "the check has findings"
spools_are_gone() { ! find "$work"/d?/.leftovers "$XDG_STATE_HOME" -path '*/.leftovers/*' -type f | grep .; }
wait_for 120 spools_are_gone || fail "a list of cleanups stays"
