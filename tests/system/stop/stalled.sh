#!/usr/bin/env bash
# Transfers that never end do not keep toystored beyond the time limit of its unit, and leave nothing behind.
# shellcheck source=tests/system/stop/common.sh
. "$(dirname "$0")/common.sh"

start_cluster 1 "${servers[@]}"
keep_no_snapshots "$(host 1)"
use_new_key admin
s3 1 PUT /bucket || die "no bucket"
start_clients transfers transfer

limit_s=$(sed -n 's/^TimeoutStopSec=//p' "$stop_tests/../../../fs/service/toystored.service")
began=$SECONDS
kill -TERM "${pid_of[1]}"
refuses() { ! curl --silent --max-time 5 "http://$(host 1):8080/" >/dev/null; }
wait_for 10 refuses || fail "a node that stops takes new clients"
ts 1 get bucket/large >/dev/null || fail "the node does not serve while it waits"
stopping=${pid_of[1]}
start_node 1 # waits for the data directory
wait "$stopping" || fail "the node ends with status $?"
((SECONDS - began >= 29 && SECONDS - began < limit_s)) || fail "the stop took $((SECONDS - began)) s"

wait_for 30 settled 1 1 || die "a node that was started during the stop does not come up"
[ "$(ts 1 ls bucket)" = large ] || fail "an unfinished upload is stored: $(ts 1 ls bucket)"
is_tidy 1 || fail "the check has findings"
