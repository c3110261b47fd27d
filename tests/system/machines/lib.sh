# shellcheck shell=bash
# Virtual machines with Debian and systemd. Source this instead of ../lib.sh.
#
# Each machine has its own kernel, clock and disks, and a cable to a bridge in the test's network namespace. The test
# runs commands through a second interface, which toystore cannot see (configure_guest.sh). /test on each machine is a
# read-only copy of $work/files, which has the package as new.deb.
here=$(realpath "$(dirname "${BASH_SOURCE[0]}")")
top=$(realpath "$here/../../..")
built=$(realpath "${BUILD:?BUILD must name the build directory}")/machines
export PYTHONDONTWRITEBYTECODE=1

if [ -z "${TOYSTORE_IN_NAMESPACE:-}" ]; then
    [ "$(id -u)" = 0 ] || { echo "SKIP: only root can create the machines' disks" && exit 77; }
    [ "$(uname -m)" = x86_64 ] || { echo "SKIP: the machines need an x86-64 host" && exit 77; }
    for program in qemu-system-x86_64 nbdkit mmdebstrap mke2fs ssh socat; do
        command -v "$program" >/dev/null || { echo "SKIP: $program is not in PATH" && exit 77; }
    done
    bash "$here/prepare.sh" || exit 1
fi
# shellcheck disable=SC2034 # lib.sh reads it
real_clock=1
# shellcheck source=tests/system/lib.sh
. "$here/../lib.sh"
# shellcheck source=tests/system/containers/guest.sh
. "$here/../containers/guest.sh"
# shellcheck source=tests/system/manual/follow.sh
. "$here/../manual/follow.sh"
step_seconds=900 accelerator=$(choose_accelerator)
echo "the machines run with $accelerator"
declare -A disks_of=()

ip link add lan up type bridge || skip "the kernel has no bridges"
mkdir "$work/files"
cp "$built/toystore.deb" "$work/files/new.deb"
cat >"$work/ssh_config" <<END
HostName 127.0.0.1
User root
IdentityFile $built/ssh_key
IdentitiesOnly yes
IdentityAgent none
StrictHostKeyChecking no
UserKnownHostsFile /dev/null
BatchMode yes
LogLevel quiet
ControlPath $work/ssh-%p
END

# Keeps the journals of a failed test. Only their ends are printed, so the timeouts also get a log of their own.
# TOYSTORE_KEEP_MACHINES=1 leaves the machines running until a signal.
end_machines() {
    local status=$? address
    if [ "$status" != 0 ] || has_failed; then
        cat "$work/failures" 2>/dev/null
        for address in "${!disks_of[@]}"; do
            patience=60 on "$address" journalctl --no-pager >"$work/journal-$address.log" 2>&1
            grep -E 'failed after [0-9]{2}|too slow' "$work/journal-$address.log" >"$work/timeouts-$address.log"
        done
        if [ -n "${TOYSTORE_KEEP_MACHINES:-}" ]; then
            echo "to log in to 10.0.0.N: ssh -F $work/ssh_config -p 220N machine"
            sleep infinity &
            wait $!
        fi
    fi
    return "$status"
}
trap 'end_machines; finish' EXIT
trap 'exit 1' TERM INT

say() { echo "== $SECONDS s: $*"; }
port_of() { echo $((2200 + ${1##*.})); }

# on ADDRESS COMMAND...: runs the command there as root, for at most $patience seconds.
on() { timeout "${patience:-1000}" ssh -F "$work/ssh_config" -p "$(port_of "$1")" machine "${*:2}"; }

# must ADDRESS COMMAND
must() { on "$1" "$2" </dev/null >>"$work/commands.log" 2>&1 || die "$1: status $? from: $2"; }

# await ADDRESS COMMAND: repeats the command until it succeeds.
await() { eventually on "$1" "$2" </dev/null || die "$1: never succeeded: $2"; }

# together FUNCTION ADDRESS...: calls the function for each machine at once. It cannot change this shell's variables.
together() {
    local address pids=()
    for address in "${@:2}"; do
        "$1" "$address" &
        pids+=($!)
    done
    wait "${pids[@]}"
    ! has_failed || exit 1
}

# monitor ADDRESS COMMAND: sends a command to the machine's QEMU, and prints the reply.
monitor() { socat -t 60 - "UNIX-CONNECT:$work/monitor-$1" <<<"$2" | tr -d '\r'; }

# new_machine ADDRESS [LABEL...]: a machine that is switched off, with an empty ext4 disk for each label.
new_machine() {
    local label
    disks_of[$1]="root ${*:2}"
    cp --sparse=always "$built/root.ext4" "$work/$1-root.img" || die "cannot copy the root disk"
    for label in "${@:2}"; do
        mke2fs -q -t ext4 -L "$label" -E lazy_itable_init=0 "$work/$1-$label.img" 8G >/dev/null || die "no disk $label"
    done
    ip tuntap add "to$1" mode tap || skip "the kernel has no tap devices"
    ip link set "to$1" master lan up
}

# power_on ADDRESS: each disk gets a volatile write cache, a process that keeps the writes until the machine flushes.
power_on() {
    local label disk drives=() number=${1##*.}
    [ -e "$work/files.ext4" ] || mke2fs -q -t ext4 -O ^has_journal -d "$work/files" "$work/files.ext4" 1G >/dev/null
    for label in ${disks_of[$1]}; do
        disk=$work/$1-$label
        rm -f "$disk.socket" "$disk.pid"
        TMPDIR=$work nbdkit --foreground --unix "$disk.socket" --pidfile "$disk.pid" --filter=cache --filter=fua \
            file "$disk.img" cache=writeback fuamode=discard 2>>"$work/disks.log" &
        pid_of[$1-$label]=$!
        wait_for 60 test -s "$disk.pid" || die "the disk $label of $1 does not start"
        drives+=(-drive "file=nbd:unix:$disk.socket,format=raw,if=virtio,cache=writeback")
        [ "$label" != root ] || drives+=(-drive "file=$work/files.ext4,format=raw,if=virtio,readonly=on")
    done
    qemu-system-x86_64 -accel "$accelerator" -cpu Westmere -m 2G -nodefaults -display none \
        -chardev "file,id=console,path=$work/console-$1.log,append=on" -serial chardev:console \
        -monitor "unix:$work/monitor-$1,server,nowait" -kernel "$built/vmlinuz" -initrd "$built/initrd.img" \
        -append "root=/dev/vda console=ttyS0 quiet mitigations=off cryptomgr.notests net.ifnames=0 no_timer_check \
                 systemd.hostname=machine$number ip=$1:::255.255.255.0::eth0:off" \
        "${drives[@]}" -device virtio-rng-pci \
        -netdev "tap,id=cable,ifname=to$1,script=no,downscript=no" \
        -device "virtio-net-pci,netdev=cable,mac=52:54:00:00:00:$(printf %02x "$number"),romfile=" \
        -netdev "user,id=control,restrict=on,hostfwd=tcp:127.0.0.1:$(port_of "$1")-:22" \
        -device virtio-net-pci,netdev=control,romfile= 2>>"$work/qemu.log" &
    pid_of[$1]=$!
}

# Opens the connection that later commands share.
log_in() { # ADDRESS
    rm -f "$work/ssh-$(port_of "$1")"
    ssh -F "$work/ssh_config" -p "$(port_of "$1")" -o ConnectTimeout=20 -M -N -f machine </dev/null &>/dev/null
}

# A thread may end meanwhile, so only the main thread's result counts.
set_niceness() { # ADDRESS NICENESS
    local threads=("/proc/${pid_of[$1]}/task/"*)
    renice --priority "$2" --pid "${threads[@]##*/}" &>/dev/null
    renice --priority "$2" --pid "${pid_of[$1]}" >/dev/null || die "cannot set the niceness of $1"
}

# at_low_priority FUNCTION ADDRESS...: calls the function with these machines, which meanwhile get only the processor
# time that the others leave. On separate hardware, a machine that boots or installs takes none from the others.
at_low_priority() {
    local address
    for address in "${@:2}"; do set_niceness "$address" 19; done
    "$@"
    for address in "${@:2}"; do set_niceness "$address" "$(nice)"; done
}

await_boot() { # ADDRESS...
    local address
    for address in "$@"; do eventually log_in "$address" || die "$address does not boot"; done
}

# boot ADDRESS...: switches the machines on at once, and waits until each accepts commands.
boot() {
    local address
    for address in "$@"; do power_on "$address"; done
    at_low_priority await_boot "$@"
}

# cut_power ADDRESS...: ends the machines at once, and drops their disks' caches. Their connections just go silent.
cut_power() {
    local address label pids=()
    for address in "$@"; do builtin kill -STOP "${pid_of[$address]}"; done
    for address in "$@"; do
        for label in "" ${disks_of[$address]}; do
            pids+=("${pid_of[$address${label:+-$label}]}")
            unset "pid_of[$address${label:+-$label}]"
        done
    done
    { builtin kill -9 "${pids[@]}" && wait "${pids[@]}"; } 2>/dev/null
    return 0
}

# install_package ADDRESS: installs /test/$package.deb, by default this build's.
install_package() { must "$1" "apt-get install -y --allow-downgrades /test/${package:-new}.deb"; }
