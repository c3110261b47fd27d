#!/usr/bin/env bash
# A dead member that was replaced as the manual says is no riddle: the command ends with what is left
# to type, status says so until it is typed, and then nothing is left of that member. Where a node is
# stopped, `status --wait` keeps its time.
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/system/lib/expired_waits.sh
. "$system_tests/lib/expired_waits.sh"

says() { # NODE PATTERN: status is 1, and says it
    ts "$1" status >"$work/out" 2>"$work/err"
    [ $? = 1 ] && grep -Eq "^toystore: $2" "$work/err"
}
typed() { # FILE: the command that the line ends with
    local words
    words=$(grep -o 'toystore --node [^ ]* [a-z]* [0-9a-f]* --force$' "$1" | head -n 1)
    [ -n "$words" ] || fail "no command: $(cat "$1")"
    $words
}

start_cluster 3 --partitions 16
wait_for 30 ts 1 status || die "not all is well"
kill_node 3
wait_for 20 grep -q "warning: n3 .* is dead" "$work/n1.log" || fail "a death is no warning"
start_node 4
wait_for 30 settled 4 4 || die "node 4 does not join"
ts 1 replace n3 n4 >"$work/replace" 2>&1 || fail "replace: status $? $(cat "$work/replace")"
line="n3 is out of the ring and dead, .*toystore --node [^ ]* remove [0-9a-f]{16} --force"
grep -Eq "$line" "$work/replace" || fail "replace does not say what is left: $(cat "$work/replace")"
for i in 1 2 4; do says $i "$line" || fail "status of node $i: $(cat "$work/err")"; done
wait_for 10 grep -Eq "warning: $line" "$work/n2.log" || fail "no warning in the log"
typed "$work/replace" || fail "remove --force: status $?"
for i in 1 2 4; do wait_for 20 ts $i status || fail "node $i is not well after that"; done
ts 1 members | grep n3 && fail "n3 is still listed"

# One that was stopped has not left, in words for people.
stop_node 4
stopped() { ts 1 members | grep -q "^n4 .* stopped "; }
wait_for 20 stopped || fail "members: $(ts 1 members)"
ts 1 --json members | grep -q '"name": "n4".*"state": "left"' || fail "the JSON has another word"
version=$(toystored --version) && version=${version#* }
ts 1 members | grep "^n2 " | grep -qF " $version" || fail "members lacks the version $version: $(ts 1 members)"
ts 1 --json members | grep -q '"name": "n4"[^}]*"version": null' || fail "a stopped member has a version"
start_node 4
for i in 1 2 4; do wait_for 30 settled $i 3 || die "node 4 does not come back"; done

kill -STOP "${pid_of[2]}"
record_waits toystore --node "$(host 2):3001" status --wait 3 2>/dev/null
[ $? = 3 ] || fail "status --wait of a stopped node"
gave_up_within 8000 || fail "status --wait 3 of a stopped node waits for $(waited_ms) ms"
record_waits toystore --node "$(host 1):3001" status --wait 3 >/dev/null 2>&1
status=$?
[ $status = 1 ] || [ $status = 3 ] || fail "status --wait 3 beside a stopped node: status $status"
(($(waited_ms) < 8000)) || fail "status --wait 3 waits for $(waited_ms) ms"
kill -CONT "${pid_of[2]}"
wait_for 30 ts 1 status || fail "not all is well in the end"

# One of three leaves: the others are too few for three copies, and it is told how to have it back.
leaves() { script -qec "toystore --node $(host 4):3001 leave" /dev/null; }
echo n | leaves >"$work/asked" && fail "leave does not ask on a terminal"
grep -q "this leaves 2 storage nodes for 3 copies" "$work/asked" || fail "$(cat "$work/asked")"
ts 1 status || fail "a no is taken for a yes"
ts 4 leave >"$work/leave" 2>"$work/err" </dev/null || fail "leave: status $? $(cat "$work/err")"
grep -q "this leaves 2 storage nodes for 3 copies.*stop the node" "$work/err" || fail "no warning: $(cat "$work/err")"
join="toystore --node $(host 4):3001 join"
tail -n 1 "$work/leave" | grep -q "$join\$" || fail "leave does not end with the way back: $(cat "$work/leave")"
few="only 2 storage nodes are left for 3 copies, .*: $join"
for i in 1 2; do says $i "$few" || fail "status of node $i: $(cat "$work/err")"; done
wait_for 10 grep -Eq "warning: $few" "$work/n1.log" || fail "no warning in the log"
ts 1 put while/two members || fail "put with two members"
stop_node 4
wait_for 30 says 1 "only 2 storage nodes are left .*; add a node" || fail "no remedy: $(cat "$work/err")"
start_node 4
outside="n4 has left the ring and stores nothing; .*$join"
wait_for 20 says 4 "$outside" || fail "status of the one that left: $(cat "$work/err")"
wait_for 10 grep -Eq "warning: $outside" "$work/n4.log" || fail "its log does not say it"
$join || fail "join: status $?"
for i in 1 2 4; do wait_for 30 ts $i status || fail "node $i is not well after join"; done
settled 4 3 || fail "join ends before node 4 is settled"
kill_node 1
[ "$(ts 4 get while/two)" = members ] || fail "node 4 did not take what it missed"
