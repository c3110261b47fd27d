#!/usr/bin/env bash
# timing.sh [FAULT...]: three virtual machines meet pauses, wrong clocks and a bad network. By default, all faults run.
# shellcheck disable=SC2016,SC2086 # the machines expand their commands, and addresses have no spaces

# shellcheck source=tests/system/machines/faults.sh
. "$(dirname "$0")/faults.sh"
pause_s=120

# pause_machine STOP CONTINUE: calls these functions two minutes apart. Meanwhile the other mount changes a file that
# the paused one has cached, and the first read after the pause must see that.
pause_machine() {
    local reader end
    must $one 'echo old >/mnt/toy/cached'
    rm -f "$work/reader-out"
    on $two 'last=$EPOCHSECONDS; while now=$EPOCHSECONDS; ((now - last < 100)); do
        last=$now; cat /mnt/toy/cached; sleep 0.3; done; echo "first: $(</mnt/toy/cached)"' \
        </dev/null >"$work/reader-out" &
    reader=$!
    eventually grep -q old "$work/reader-out" || die "cannot read the file"
    excuse $two
    $1
    end=$((SECONDS + pause_s))
    must $one 'echo new >/mnt/toy/cached'
    writers_go_on $one
    await_dead $two
    sleep $((end > SECONDS ? end - SECONDS : 0))
    $2
    wait $reader
    grep -x 'first: new' "$work/reader-out" || fail "after $1: $(tail -n 1 "$work/reader-out")"
}

# Like a migration: the machine's clocks jump ahead.
stop_process() { builtin kill -STOP "${pid_of[$two]}"; }
continue_process() { builtin kill -CONT "${pid_of[$two]}"; }
migration() { pause_machine stop_process continue_process; }

# Like a laptop: the monotonic clock stands still. Linux cannot sleep while a call waits for a FUSE server, so the
# writer stops first.
is_asleep() { monitor $two 'info status' | grep -q suspended; }
suspend_machine() {
    must $two "echo 2000 >/sys/power/pm_freeze_timeout && systemd-run sh -c 'pkill -STOP python3
        until sleep 1 && echo mem >/sys/power/state; do :; done; pkill -CONT python3'"
    wait_for 300 is_asleep || die "the machine does not fall asleep"
}
wake_machine() { monitor $two system_wakeup >/dev/null; }
sleeping_laptop() { pause_machine suspend_machine wake_machine; }

set_clock_right() { must "$1" "date --set @$EPOCHREALTIME"; }

wrong_clock() {
    local days
    for days in 400 -400; do
        must $two "date --set '$days days'"
        await_warning $one clock_wrong
        writers_go_on
        set_clock_right $two
        all_is_well
    done
}

# The hypervisor stops a machine together with its clocks, which are then behind.
stopped_clock() {
    monitor $three stop >/dev/null
    await_dead $three
    rounds=10 writers_go_on
    monitor $three cont >/dev/null
    await_warning $one clock_wrong
    set_clock_right $three
}

add_netem() { must "$1" 'tc qdisc add dev eth0 root netem delay 30ms 20ms loss 2%'; }
remove_netem() { must "$1" 'tc -s qdisc show dev eth0 | grep "dropped [1-9]" && tc qdisc delete dev eth0 root'; }

bad_network() {
    together add_netem "${nodes[@]}"
    rounds=10 writers_go_on
    excuse $two
    monitor $two 'set_link cable off' >/dev/null
    await_dead $two
    writers_go_on $one
    monitor $two 'set_link cable on' >/dev/null
    all_is_well
    together remove_netem "${nodes[@]}"
}

[ $# -gt 0 ] || set -- migration sleeping_laptop wrong_clock stopped_clock bad_network
run_faults "$@"
