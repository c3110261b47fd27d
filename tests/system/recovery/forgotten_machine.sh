#!/usr/bin/env bash
# All machines are restored to before a replacement, and the replacement is switched on again. It changes nothing, and
# the administrator can take either decision of toystore-trouble(7).
# shellcheck source=tests/system/recovery/common.sh
. "$(dirname "$0")/common.sh"

start_cluster 3 --partitions 32
for i in 1 2 3; do take_image "$i"; done
kill_node 1
start_node 4 --seed "$(host 2)"
wait_for 60 ts 2 replace n1 n4 --force || die "cannot replace n1"
ts 4 put later abandoned || die "cannot put"
for i in 2 3 4; do stop_node "$i"; done

for i in 1 2 3; do restore_image "$i"; done
for i in 1 2 3; do start_node "$i"; done
wait_for 60 is_well_once_acknowledged 1 || die "the restored cluster does not become healthy"
stop_node 2
ts 1 put since restored || die "two restored nodes cannot put"

start_node 4 --seed "$(host 1)"
for i in 1 4; do
    warning_raised "$i" abandoned_history
    status_says "$i" "n4 at $(host 4):.* is kept out.* stop n4 and keep its data" || fail "node $i does not name n4"
done
reads 3 since restored || fail "the write since the restore is unreadable"

# The administrator copies a file out of the later history.
for i in 1 3; do stop_node "$i"; done
wait_for 30 ts 4 remove n2 --force --accept-loss --no-wait || die "n4 cannot remove n2"
wait_for 30 ts 4 remove n3 --force --accept-loss || die "n4 cannot remove n3"
wait_for 30 reads 4 later abandoned || fail "the later history has lost its file"

# Even then, n4 expels no restored node.
for i in 1 2 3; do start_node "$i"; done
wait_for 30 reads 2 since restored || fail "the restored cluster does not return"
stop_node 4
warning_ended 1 abandoned_history
ts 1 losses 2>&1 | grep -q "gone on without n4" || fail "the abandoned writes are not recorded as a loss"
wait_for 60 is_well_once_acknowledged 1 || fail "the restored cluster does not become healthy again"
