#!/usr/bin/env bash
# A signal that a program catches does not make it do anything twice, however slow the cluster is;
# one that kills it does so at once, though the cluster does not answer.
. "$(dirname "$0")/../lib.sh"
start_cluster 3
start_mount m --seed "$(host 1)" -o timeout=3600
lines=600
[ -z "${TOYSTORE_LONG:-}" ] || lines=10000

# Two of three owners say nothing for a second, again and again.
pause_nodes() { kill -STOP "${pid_of[2]}" "${pid_of[3]}"; }
resume_nodes() { kill -CONT "${pid_of[2]}" "${pid_of[3]}"; }

for how in again once; do
    mkdir "$work/m/$how"
    "$ALARMED" "$work/m/$how" "$how" $lines &
    program=$!
    while kill -0 $program 2>/dev/null; do
        pause_nodes
        sleep 1
        resume_nodes
        sleep 0.5
    done
    wait $program || fail "$how: the program ends with status $?"
    seq 0 $((lines - 1)) | cmp - "$work/m/$how/lines" || fail "$how: $(sort "$work/m/$how/lines" | uniq -d | wc -l) lines are there twice"
    [ "$(find "$work/m/$how" -mindepth 1 -type d | wc -l)" = $((lines / 2)) ] || fail "$how: directories are missing"
done

# The nodes stay stopped, and the mount's timeout outlasts the test, so only the signal can end these programs.
has_ended() { ! kill -0 "$1" 2>/dev/null; }
ends_at_once() { # SIGNAL PID WHAT
    sleep 0.5 # it is in the middle of it
    kill "-$1" "$2"
    wait_for 60 has_ended "$2" || die "$3 goes on after it was killed"
}
echo old >"$work/m/file"
mkfifo "$work/go"
python3 -c "
import sys, time
file = open(sys.argv[1], 'wb', 0)
file.write(b'old')
open(sys.argv[2]).read()
file.write(b'new')
time.sleep(3600)" "$work/m/unwritten" "$work/go" &
writer=$!
wait_for 10 test -e "$work/m/unwritten"
kill -STOP "${pid_of[1]}" "${pid_of[2]}" "${pid_of[3]}"
mkdir "$work/m/never" &
ends_at_once TERM $! "mkdir"
"$ALARMED" "$work/m" once 10 2>/dev/null &
ends_at_once KILL $! "a program that has caught other signals before"
true >"$work/go"
ends_at_once KILL $writer "a program with a file that it has written to"
kill -CONT "${pid_of[1]}" "${pid_of[2]}" "${pid_of[3]}"
wait_for 30 grep -q old "$work/m/file" || fail "the mount does not come back"
