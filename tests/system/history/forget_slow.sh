#!/usr/bin/env bash
# history --forget waits for a compaction of any length, but gives up while a node is down. The command's
# sleeps are skipped, so its minutes pass in seconds.
# shellcheck source=tests/system/history/common.sh
. "$(dirname "$0")/common.sh"
faults=$BUILD/tests/system/libfaults.so
FAULTS_FILE=$work/fault FAULTS_DIRECTORY=$work/d1 LD_PRELOAD=$faults start_node 1 --partitions 16
start_node 2
start_node 3
for i in 1 2 3; do wait_for 60 settled $i 3 || die "node $i is not in the layout"; done
cd "$work" || die "no scratch directory"

for name in slow obstructed; do says 0 "" put $name "contents of $name"; done
says 0 "" snapshot before
for name in slow obstructed; do says 0 "" rm $name; done

start_forget() { # PATH: node 1 cannot finish its compaction until the file "fault" is removed
    echo "stall 1 .sst" >fault
    : >slept
    FAULTS_SLEPT=slept LD_PRELOAD=$faults env toystore --node "$(host 2)" history --forget "$1" 2>said &
    pid_of[forget]=$!
}
shows_dead() { ts 2 members | grep -qw dead; }
has_ended() { ! kill -0 "${pid_of[forget]}" 2>/dev/null; }
has_waited() { has_ended || [ "$(stat -c %s slept)" -gt 1200 ]; }
ends_with() { # STATUS TEXT
    wait_for 100 has_ended || die "the command does not end: $(cat said)"
    wait "${pid_of[forget]}"
    [ $? = "$1" ] && grep -q "$2" said || fail "the command does not end with $1 and '$2': $(cat said)"
    unset 'pid_of[forget]'
}

start_forget slow
wait_for 100 has_waited || die "the command does not poll: $(cat said)"
has_ended && die "the command does not wait for the compaction: $(cat said)"
rm fault
ends_with 0 "erased from all snapshots and disks"

kill_node 3
wait_for 60 shows_dead || die "node 3 is not declared dead" # the command does not sleep through that
start_forget obstructed
ends_with 1 "disk of n1: it is still compacting"
rm fault
