#!/usr/bin/env bash
# All nodes of a cluster get other addresses, none of which a running mount knows but as one of its seeds: it
# finds them there, and goes on.
. "$(dirname "$0")/../lib.sh"
start_cluster 3
start_mount m --seed "$(host 1)" --seed "$(host 12)"
echo before >"$work/m/file" || fail "write before"
for i in 1 2 3; do stop_node $i || fail "node $i ends with $?"; done
for i in 1 2 3; do
    toystored --data "$work/d$i" --host "$(host $((i + 10)))" --name "n$i" --seed "$(host 11)" \
        --probe-interval 200 --handoff-interval 200 >>"$work/n$i.log" 2>&1 &
    pid_of[$i]=$!
done
for i in 11 12 13; do wait_for 30 settled $i 3 || die "the nodes do not find each other at $(host $i)"; done
reads() { [ "$(cat "$work/m/file")" = before ]; }
wait_for 30 reads || fail "the mount does not find the cluster again"
echo after >"$work/m/file" || fail "write after"
[ "$(ts 12 get file)" = after ] || fail "what the mount has written is not there"
exit 0
