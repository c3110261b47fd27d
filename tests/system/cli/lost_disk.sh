#!/usr/bin/env bash
# A node that lost its disk returns with the same name and address: status prints a command that works.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/system/cli/expect.sh
. "$(dirname "$0")/expect.sh"

start_cluster 3 --partitions 16
put_keys 1 keys 5
old=$(ts 3 --json status 2>/dev/null | sed -E 's/.*"name": "n3", "id": "([0-9a-f]+)", "rpc_address.*/\1/')
kill_node 3
rm -r "$work/d3"
start_node 3
advice() { ts 1 status 2>&1 >/dev/null | grep -o "toystore --node [^ ]* replace $old [0-9a-f]* --force\$"; }
wait_for 30 advice || die "status says: $(ts 1 status 2>&1 >/dev/null)"
wait_for 30 settled 1 4 || die "the new member does not join"
says 2 "n3 ($old, down)" --node "$(host 1)" remove n3

read -ra command < <(advice)
"${command[@]}" || fail "${command[*]}: status $?"
wait_for 30 ts 1 status || fail "not all is well after the replacement"
check_keys 3 keys 5
