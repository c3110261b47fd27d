#!/usr/bin/env bash
# A copy from a snapshot has what a mount has just closed, and the times of its directories: with all nodes up, beside a
# paused mount, and while a node is paused, killed or stopped. None of these waits for the next full minute.
# shellcheck source=tests/system/history/common.sh
. "$(dirname "$0")/../history/common.sh"
m=$work/m

describe() { (cd "$1" && find . -printf '%p %y %s %T@\n' | sort); }
is_member() { toystore members | grep -w "$1" | grep -qw alive; }

# Empties each file and closes one of two descriptors, as a redirection does. No last close publishes the files until a
# line arrives.
close_a_copy() {
    python3 -c '
import os, sys
for path in sys.argv[1:]:
    os.close(os.dup(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_TRUNC)))
print(flush=True)
input()' "$@"
}

copy_is_equal() { # NAME
    local began
    mkdir -p "$m/$1/below"
    echo old >"$m/$1/emptied"
    head -c 200000 /dev/urandom >"$m/$1/large"
    touch "$m/$1/below/new"
    coproc holder { close_a_copy "$m/$1/emptied" "$m/$1/created"; }
    read -r -u "${holder[0]}" || die "$1: the files are not opened"
    began=$(now_ms)
    toystore cp -r "$1" "$1.copy" 2>"$work/notice" || fail "$1: status $?: $(cat "$work/notice")"
    echo "$1: cp -r took $(($(now_ms) - began)) ms"
    echo >&"${holder[1]}"
    wait "$!"
    ! grep "next full minute" "$work/notice" || fail "$1: the copy waits for a minute"
    diff <(describe "$m/$1") <(describe "$m/$1.copy") || fail "$1: the copy differs"
}

start_cluster 3
start_mount m --name m --seed "$(host 2)"
copy_is_equal healthy

start_mount idle --name idle --seed "$(host 1)"
wait_for 30 is_member idle || die "the second mount does not join"
kill -STOP "${pid_of[idle]}"
copy_is_equal paused_mount
kill -CONT "${pid_of[idle]}"

kill -STOP "${pid_of[3]}"
copy_is_equal paused_node
kill -CONT "${pid_of[3]}"
wait_for 60 toystore status || die "node 3 does not resume"

kill_node 2
copy_is_equal killed_node
start_node 2
wait_for 60 toystore status || die "node 2 does not return"

stop_node 3
copy_is_equal stopped_node
start_node 3
wait_for 60 toystore status || die "node 3 does not return"
