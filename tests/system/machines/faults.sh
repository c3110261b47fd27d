# shellcheck shell=bash
# Runs faults on a cluster of virtual machines, under verifying writers. A fault is a function of the test.
# shellcheck disable=SC2086 # addresses have no spaces

# shellcheck source=tests/system/machines/cluster.sh
. "$(dirname "${BASH_SOURCE[0]}")/cluster.sh"

# await_warning ADDRESS ID: waits until `status` has that warning there.
await_warning() { await "$1" "toystore status --json | grep -F '\"id\": \"$2\"'"; }

# await_dead ADDRESS: waits until machine 1 lists the node and the mount of that machine as dead.
await_dead() { await $one "toystore members | grep -F $1: >/run/members && ! grep -v dead /run/members"; }

# run_faults FAULT...: after each, the cluster must return to "all is well" by itself, or by the remedy in `status`.
run_faults() {
    local fault is_locked='flock --nonblock --conflict-exit-code 0 /mnt/toy/lock false'
    deploy
    for fault in "$@"; do
        say "$fault"
        must $one 'systemctl is-active lock-holder || systemd-run --unit lock-holder flock /mnt/toy/lock sleep infinity'
        await $two "$is_locked"
        $fault
        all_is_well
        # Machine 1 keeps its lock through every fault of another machine.
        [ "$fault" = power_cut_of_all ] || must $two "$is_locked"
        [[ $fault != power_cut_* ]] || verify_everything
    done
    end_cluster
}
