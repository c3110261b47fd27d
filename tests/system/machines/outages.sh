#!/usr/bin/env bash
# outages.sh [FAULT...]: three virtual machines lose power, and one is lost for good. By default, all faults run.
# shellcheck disable=SC2016,SC2086 # the machines expand their commands, and addresses have no spaces

# shellcheck source=tests/system/machines/faults.sh
. "$(dirname "$0")/faults.sh"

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

# Machine 3 never returns.
lost_machine() {
    local four=10.0.0.4
    cut_power $three
    unset "disks_of[$three]"
    new_node $four
    boot $four
    at_low_priority set_up_node $four
    await $one 'toystore status 2>&1 | grep "if it is lost for good, replace it with a new node"'
    follow operations.md "Replace a dead node" '0[12]'
    await $one 'toystore status 2>&1 | grep "replace it with the new node" >/run/advice'
    must $one 'cat /run/advice; eval "$(sed -E "s/.*[(](toystore .*)[)]$/\1/" /run/advice)"'
    nodes=("$one" "$two" "$four")
}

[ $# -gt 0 ] || set -- power_cut_of_one power_cut_of_all lost_machine
run_faults "$@"
