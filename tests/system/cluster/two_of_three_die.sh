#!/usr/bin/env bash
# Two of three dead: puts and gets fail with a clear message inside their deadline, nothing hangs,
# nothing is lost; when one returns it works again by itself.
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/system/lib/expired_waits.sh
. "$system_tests/lib/expired_waits.sh"
start_cluster 3
put_keys 1 kept 30
kill_node 2
kill_node 3
# A command that gives up by itself says "the node does not answer" instead.
ended_by_node="no quorum in time|too few replicas"
message=$(record_waits toystore --node "$(host 1):3001" put kept/new x 2>&1)
status=$?
(($(waited_ms) <= 8000)) || fail "the put waits for $(waited_ms) ms"
[ $status = 3 ] || [ $status = 4 ] || fail "put without a quorum: status $status"
[[ $message =~ $ended_by_node ]] || fail "put without a quorum says: $message"
message=$(record_waits toystore --node "$(host 1):3001" get kept/1 2>&1 --strict)
status=$?
(($(waited_ms) <= 8000)) || fail "the get waits for $(waited_ms) ms"
[ $status = 3 ] || fail "get without a quorum: status $status: $message"
[[ $message =~ $ended_by_node ]] || fail "get without a quorum says: $message"
start_node 2
wait_for 30 ts 1 put kept/again y || fail "no puts after one came back"
check_keys 1 kept 30
check_keys 2 kept 30
