#!/usr/bin/env bash
# `toystore status --wait` waits for what ends by itself. A node that will not have the caller, and one
# that its own seed refuses, stay as they are: it comes back early, and says why.
. "$(dirname "$0")/../lib.sh"
after_next=$BUILD/tests/system/toystored_after_next

refused() { # WHY COMMAND...
    local why=$1 status
    shift
    timeout 60 "$@" status --wait 3600 >/dev/null 2>"$work/out"
    status=$?
    [ $status != 0 ] && grep -q "$why" "$work/out" || fail "not '$why' but $status: $(cat "$work/out")"
    [ $status != 124 ] || fail "'$why' is waited for"
}

(umask 077 && toystore secret >"$work/secret" && toystore secret >"$work/other")
start_node 1
start_node 2 --secret-file "$work/secret" --seed "$(host 2)"
start_node 3 --cluster other --seed "$(host 1)"
TOYSTORED=$after_next start_node 5 --seed "$(host 5)"
wait_for 20 settled 1 1 || die "node 1 does not come up"
wait_for 20 grep -q "not \"other\"" "$work/n3.log" || die "node 3 is not refused"
wait_for 20 toystore --secret-file "$work/secret" --node "$(host 2)" status || die "node 2 does not come up"
wait_for 20 test -e "$work/d5/FORMAT" || die "node 5 does not come up"

refused "give its file with --secret-file" toystore --node "$(host 2)"
refused "another secret" toystore --node "$(host 2)" --secret-file "$work/other"
refused "another secret, or none" toystore --node "$(host 1)" --secret-file "$work/other"
refused "protocol versions [0-9]* to [0-9]*, but the connecting toystore 1 to" toystore --node "$(host 5)"
refused "refused by .*this is cluster \"toystore\", not \"other\"" toystore --node "$(host 3)"

# Nobody is there yet: that may end.
toystore --node "$(host 4)" status --wait 30 >/dev/null 2>"$work/out" &
waiter=$!
sleep 0.5 # it has found nobody
start_node 4 --seed "$(host 4)"
wait $waiter || fail "a node that has just been started is not waited for: $(cat "$work/out")"
