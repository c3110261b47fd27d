#!/usr/bin/env bash
# After Ctrl-C, kill -9 or the death of all nodes, the cluster finishes a removal, and removes an unfinished copy.
# shellcheck source=tests/system/trees/lib.sh
. "$(dirname "$0")/lib.sh"
start_cluster 3 --partitions 16
grow source 10 150 40000
count() { toystore --json du "$1" | json_number files; }
is_absent() { toystore ls "$1" >/dev/null 2>&1; [ $? = 1 ]; }

# start CONDITION COMMAND...: runs the command until the condition holds, and stops it there.
start() {
    env --default-signal=INT toystore --node "$(host 1)" "${@:2}" >>"$work/command.log" 2>&1 &
    pid_of[command]=$!
    until eval "$1"; do
        kill -0 "${pid_of[command]}" 2>/dev/null || die "${*:2} has ended too early"
    done
    kill -STOP "${pid_of[command]}"
}
end_with() { # SIGNAL STATUS
    kill "-$1" "${pid_of[command]}"
    kill -CONT "${pid_of[command]}" 2>/dev/null
    wait "${pid_of[command]}" 2>/dev/null
    local status=$?
    unset "pid_of[command]"
    [ $status = "$2" ] || fail "SIG$1 gives the status $status"
}

start_copy() { # stops in the middle of the copy
    hook "touch $work/reached$((relays + 1))" '*/d5' '*/f70'
    start "[ -e $work/reached$relays ]" --node "$relay" cp -r source copy
}

start_copy
end_with INT 130
prints source/ ls

start_copy
end_with KILL 137
is_absent copy || fail "a killed copy has appeared"
says 0 "which an interrupted copy has left" cp -r source copy
[ "$(count copy)" = 1500 ] || fail "the repeated copy"
ends_clean "after the copies"

start "is_absent copy" rm -r copy
end_with INT 130
grep -q 'the cluster goes on' "$work/command.log" || fail "Ctrl-C is not explained"
says 0 "freeing copy" status
ends_clean "after Ctrl-C"

start "! trash_is_empty" rm -r --no-snapshot source
for i in 1 2 3; do kill_node $i; done
end_with KILL 137
for i in 1 2 3; do start_node $i; done
for i in 1 2 3; do wait_for 60 settled $i 3 || die "node $i does not return"; done
is_absent source || fail "the tree has come back"
ends_clean "after the kills"
check_emptied_store
