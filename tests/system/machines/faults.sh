#!/usr/bin/env bash
# faults.sh [FAULT...]: three virtual machines meet these faults, by default all, under verifying writers.
# After each fault, the cluster must return to "all is well" by itself, or by the remedy that `status` names.
# shellcheck disable=SC2016,SC2086 # the machines expand their commands, and addresses have no spaces

# shellcheck source=tests/system/machines/cluster.sh
. "$(dirname "$0")/cluster.sh"
pause_s=120

# Writes two control files past the page cache, and flushes the disk only after the first.
write_control_files() { # ADDRESS
    must "$1" 'set -e; mount --mkdir -o lazytime LABEL=control /mnt/control; cd /mnt/control
        put() { echo $1 | dd of=$2 bs=4k conv=sync,notrunc$3 oflag=direct; }
        put old flushed && put old unflushed && sync -f .
        put new flushed ,fsync && put new unflushed
        dd if=unflushed bs=4k iflag=direct | grep -a new'
}
check_control_files() { # ADDRESS
    must "$1" 'set -e; mount --mkdir LABEL=control /mnt/control
        grep -a new /mnt/control/flushed; grep -a old /mnt/control/unflushed; umount /mnt/control'
}

# await_warning ADDRESS ID: waits until `status` has that warning there.
await_warning() { await "$1" "toystore status --json | grep -F '\"id\": \"$2\"'"; }

# await_dead ADDRESS: waits until machine 1 lists the node and the mount of that machine as dead.
await_dead() { await $one "toystore members | grep -F $1: >/run/members && ! grep -v dead /run/members"; }

power_cut_of_one() {
    excuse $two
    write_control_files $two
    cut_power $two
    writers_go_on $one
    await_warning $one member_absent
    must $one '! toystore status'
    boot $two
    check_control_files $two
}

power_cut_of_all() {
    excuse "${writers[@]}"
    together write_control_files "${nodes[@]}"
    cut_power "${nodes[@]}"
    boot "${nodes[@]}"
    together check_control_files "${nodes[@]}"
}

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

# Machine 3 never returns.
lost_machine() {
    local four=10.0.0.4
    cut_power $three
    unset "disks_of[$three]"
    new_node $four
    boot $four
    set_up_node $four
    await $one 'toystore status 2>&1 | grep "if it is lost for good, replace it with a new node"'
    follow operations.md "Replace a dead node" '0[12]'
    await $one 'toystore status 2>&1 | grep "replace it with the new node" >/run/advice'
    must $one 'cat /run/advice; eval "$(sed -E "s/.*[(](toystore .*)[)]$/\1/" /run/advice)"'
    nodes=("$one" "$two" "$four")
}

# ---- main ----

[ $# -gt 0 ] || set -- power_cut_of_one migration sleeping_laptop wrong_clock stopped_clock bad_network \
    power_cut_of_all lost_machine
deploy
for fault in "$@"; do
    say "$fault"
    must $one 'systemctl is-active lock-holder || systemd-run --unit lock-holder flock /mnt/toy/lock sleep infinity'
    await $two 'flock --nonblock --conflict-exit-code 0 /mnt/toy/lock false'
    $fault
    all_is_well
    # Machine 1 keeps its lock through every fault of another machine.
    [ "$fault" = power_cut_of_all ] || must $two 'flock --nonblock --conflict-exit-code 0 /mnt/toy/lock false'
    [[ $fault != power_cut_* ]] || verify_everything
done
end_cluster
