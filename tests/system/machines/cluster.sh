# shellcheck shell=bash
# A cluster of three virtual machines, set up as in man/deployment.md, with verifying writers on the first two.
# shellcheck source=tests/system/machines/lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
one=10.0.0.1 two=10.0.0.2 three=10.0.0.3
nodes=("$one" "$two" "$three") writers=("$one" "$two")
cp "$here/file_agent.py" "$work/files"

# Follows "Mount disks at boot", whose lines are examples, for the disks that new_node gives a machine.
mount_disks() { # ADDRESS
    local steps
    steps=$(mktemp -d "$work/steps.XXXXXX")
    guide steps "$top/man/deployment.md" "Mount disks at boot" "$steps"
    must "$1" "echo '$(<"$steps/00.expected")' >>/etc/fstab"
    must "$1" "set -e; $(<"$steps/01.sh")"
    must "$1" "set -e; $(sed s/hdd1/node/ "$steps/01.sh")"
    must "$1" "echo 'disk = /var/lib/toystore/hdd1' >>/etc/toystore/toystored.conf"
}

new_node() { new_machine "$1" toystore hdd1 control; }
set_up_node() { install_package "$1" && mount_disks "$1"; }

# Mounts are set up minutes before any fault, so their configuration is on the disks.
sync_disks() { must "$1" sync; }

override_defaults() {
    must "$1" "printf '%s\n' 'probe-interval = $probe_ms' 'partitions = $partitions' >>/etc/toystore/toystored.conf"
}

# deploy [PROBE_MS PARTITIONS]: the arguments replace the defaults of all nodes and mounts.
deploy() {
    local address probe_ms=${1:-} partitions=${2:-} mount_options=_netdev
    for address in "${nodes[@]}"; do new_node "$address"; done
    boot "${nodes[@]}"
    say "the machines are up"
    together set_up_node "${nodes[@]}"
    if [ -n "$probe_ms" ]; then
        together override_defaults "${nodes[@]}"
        mount_options+=,probe-interval=$probe_ms
    fi
    # Emulated machines share the host's processors. On a busy host, a call can take over 30 s.
    [ "$accelerator" != tcg ] || mount_options+=,timeout=120
    placeholders[_netdev]=$mount_options
    follow deployment.md "Install with systemd" '0[1-4]'
    # The old release has no setting for the quorum.
    [ "${package:-}" = old ] || follow deployment.md "Install with systemd" 05
    instead_on="${writers[*]}" follow deployment.md "Mount at boot (fstab)"
    together sync_disks "${nodes[@]}"
    must $one 'mkdir /mnt/toy/writers'
    python3 "$here/writers.py" "$work" "${writers[@]}" 2>>"$work/failures" &
    pid_of[writers]=$!
    rounds=3 writers_go_on
    say "the cluster serves"
}

rounds_of() { stat -c %s "$work/rounds-$1" 2>/dev/null || echo 0; }
has_rounds() { has_failed || [ "$(rounds_of "$1")" -ge "$2" ]; }

# writers_go_on [ADDRESS...]: waits for $rounds more rounds of these writers, by default 5 of both.
writers_go_on() {
    local address
    local -A goal
    [ $# -gt 0 ] || set -- "${writers[@]}"
    for address in "$@"; do goal[$address]=$(($(rounds_of "$address") + ${rounds:-5})); done
    for address in "$@"; do
        eventually has_rounds "$address" "${goal[$address]}" || die "the writer on $address is stuck"
    done
    ! has_failed || exit 1
}

# excuse ADDRESS...: these writers' calls may fail, until the next all_is_well.
excuse() { (cd "$work" && touch was-interrupted "${@/#/excused-}"); }

# A writer that was interrupted may have leaked chunks. Only then does the test follow the remedy for that. The repair
# refuses while a slow node counts as down, and says to repeat it, which the next call does.
is_well() { # ADDRESS
    on "$1" 'toystore status --wait 60 2>&1 >/dev/null' </dev/null >"$work/verdict"
    sed "s/^/$SECONDS s: /" "$work/verdict" >>"$work/verdicts.log"
    if [ -e "$work/was-interrupted" ] && grep -q 'toystore repair frees them' "$work/verdict"; then
        must "$1" 'toystore repair >/run/repair 2>&1 || { cat /run/repair && grep -q "repeat the command" /run/repair; }'
    fi
    grep -qE '^toystore: 3 of 3 nodes, 3 copies, [0-9]+ % full, all is well' "$work/verdict"
}

# Waits until each node says "all is well" and the writers have recovered.
all_is_well() {
    local address
    for address in "${nodes[@]}"; do
        eventually is_well "$address" || die "$address says: $(<"$work/verdict")"
    done
    rounds=3 writers_go_on
    rm -f "$work"/excused-*
}

has_verified() { has_failed || [ -z "$(find "$work" -maxdepth 1 -name 'verify-*')" ]; }

# Each writer reads every file, and the cluster checks every replica.
verify_everything() {
    (cd "$work" && touch "${writers[@]/#/verify-}")
    eventually has_verified || die "the writers cannot read all files"
    ! has_failed || exit 1
    must $one 'toystore check && toystore losses'
}

end_cluster() {
    verify_everything
    all_is_well
    say "all is well after $(rounds_of $one) and $(rounds_of $two) rounds of the writers"
}
