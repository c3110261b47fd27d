#!/usr/bin/env bash
# A watch reports changes from its first instant, whoever has added it; a mount that may not see a
# program's watches says so once.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
watch=$(cat "$(dirname "$0")/watch.py")
start_cluster 1
start_mount a --seed "$(host 1)"
start_mount b --seed "$(host 1)"

hears() { # HOW DIRECTORY
    local heard=$work/$1.heard name
    mkdir -p "$work/b/$2"
    python3 -c "$watch" "$work/a/$2" "$1" >"$heard" &
    wait_for 20 grep -q ready "$heard" || die "$1: the watcher does not start"
    for name in first last; do
        echo text >"$work/b/$2/$name"
        wait_for 20 grep -qx $name "$heard" || fail "$1 in '$2': $name is not reported"
    done
}
hears thread thread
hears daemon daemon

# While another program keeps the attributes of the mount point cached, the kernel adds a watch there
# without a request.
python3 -c 'import os, sys, time
while True: os.stat(sys.argv[1]); time.sleep(0.001)' "$work/a" &
pid_of[stat]=$!
hears plain ""
kill_node stat

if setpriv --reuid 33 true 2>/dev/null; then
    chmod 755 "$work"
    within[blind]="setpriv --bounding-set -sys_ptrace"
    start_mount blind --seed "$(host 1)"
    for name in one two; do
        setpriv --reuid 33 --regid 33 --clear-groups inotifywait "$work/blind/thread" 2>/dev/null &
        pid_of[$name]=$!
    done
    wait_for 20 grep -q SYS_PTRACE "$work/blind.log" || fail "no warning names SYS_PTRACE"
    [ "$(grep -c SYS_PTRACE "$work/blind.log")" = 1 ] || fail "several warnings"
else
    skip_part "this user namespace has no second user"
fi
exit 0
