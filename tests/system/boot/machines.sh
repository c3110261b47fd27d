# shellcheck shell=bash
# Machines that boot with systemd as process 1.
#
# A machine's root is an overlay of the host's, in memory, without the host's units and configuration. Each
# boot has its own PID, mount, UTS, IPC and cgroup namespaces. On the host, the test creates only one cgroup
# below its own, and loop devices that vanish with it.
# shellcheck source=/dev/null
. "$(dirname "$0")/../lib.sh"
: "${work:?}"
top=$(realpath "$(dirname "$0")/../../..")
# shellcheck source=tests/system/manual/follow.sh
. "$top/tests/system/manual/follow.sh"
# shellcheck source=tests/system/lib/release_package.sh
. "$top/tests/system/lib/release_package.sh"
unset XDG_STATE_HOME TMPDIR

[ "$(awk '{sum += $3} END {print sum}' /proc/self/uid_map)" != 1 ] || skip "booting systemd needs root"
[ -x /lib/systemd/systemd ] || skip "systemd is not installed"
cgroups=$(findmnt --noheadings --first-only --types cgroup2 --output TARGET) || skip "cgroup2 is not mounted"
cgroups+=$(sed -n 's/^0:://p' /proc/self/cgroup)/${work##*/}
ip link add lan up type bridge || skip "the kernel has no bridges"
mkdir "$cgroups" || skip "cannot create a cgroup"
mount --make-rprivate /
mount --mkdir -t tmpfs tmpfs "$work/machines"
declare -A starter_of=() init_of=()

end_machines() {
    local status=$? address
    for address in "${!init_of[@]}"; do
        if [ "$status" != 0 ] || has_failed; then
            on "$address" journalctl --no-pager --lines 25 >"$work/journal-$address.log" 2>&1
        fi
        cut_power "$address"
    done
    sed -i '/^unshare: sigprocmask/d' "$work"/init-*.log 2>/dev/null # its comment on the SIGKILL
    wait_for 20 find "$cgroups" -depth -type d -delete || fail "cannot remove $cgroups"
    return "$status"
}
trap 'end_machines; finish' EXIT
trap 'exit 1' TERM INT

on() { # ADDRESS COMMAND
    nsenter --target "${init_of[$1]}" --mount --net --pid --uts --ipc \
        env -i PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin bash -c "${*:2}"
}
root_of() { echo "$work/machines/$1/root"; }
ip_on() { nsenter --net="$work/machines/$1/net" ip "${@:2}"; }
give_address() { ip_on "$1" address add "$1/24" dev eth0 || die "cannot give $1 its address"; }

# Leaves systemd with its targets, the journal and fstab.
prepare_root() { # ROOT NAME
    local root=$1 units=$1/etc/systemd/system
    rm -rf "$root"/etc/{systemd,toystore,dpkg/dpkg.cfg.d,fstab,hosts,hostname,resolv.conf,machine-id} \
        "$root"/lib/systemd/system/{*.wants,toystore*} "$root"/var/{lib/toystore,log/journal} "$root/usr/sbin/policy-rc.d"
    find "$root/lib/systemd/system-generators" -type f ! -name systemd-fstab-generator -delete
    mkdir -p "$units/sysinit.target.wants" "$units/multi-user.target.wants"
    ln -s /lib/systemd/system/systemd-journald.service "$units/sysinit.target.wants"
    ln -s /lib/systemd/system/remote-fs.target "$units/multi-user.target.wants"
    ln -s /dev/null "$units/systemd-remount-fs.service"
    # The generator would skip the disks of a machine whose /sys is read-only.
    mkdir "$root/etc/systemd/system-generators"
    cat >"$root/etc/systemd/system-generators/systemd-fstab-generator" <<'END'
#!/bin/sh
exec unshare --mount sh -c 'mount -t tmpfs tmpfs /sys && exec "$0" "$@"' /lib/systemd/system-generators/systemd-fstab-generator "$@"
END
    chmod +x "$root/etc/systemd/system-generators/systemd-fstab-generator"
    # There is no udev. This stands for the job that waits until a disk's device appears.
    cat >"$units/systemd-fsck@.service" <<'END'
[Unit]
DefaultDependencies=no
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=sh -c 'until [ -e %f ]; do sleep 0.2; done'
END
    # ssh ADDRESS COMMAND, for commands that only change files.
    cat >"$root/usr/local/bin/ssh" <<'END'
#!/bin/sh
root=/run/roots/$1
shift
exec unshare --mount sh -ec 'mount --rbind /dev "$0/dev"; mount --rbind /proc "$0/proc"; chroot "$0" sh -c "$1"' "$root" "$*"
END
    chmod +x "$root/usr/local/bin/ssh"
    : >"$root/etc/fstab"
    tr -d - </proc/sys/kernel/random/uuid >"$root/etc/machine-id"
    echo "$2" >"$root/etc/hostname"
    printf '127.0.0.1 localhost\n127.0.1.1 %s\n' "$2" >"$root/etc/hosts"
    echo "nameserver 127.0.0.1" >"$root/etc/resolv.conf" # where nothing listens
    printf 'passwd: files\ngroup: files\nhosts: files dns\n' >"$root/etc/nsswitch.conf"
}

# new_machine ADDRESS NAME: a machine that is connected, has no address, and is switched off.
new_machine() {
    local machine=$work/machines/$1 name
    mkdir -p "$machine"/{root,upper,scratch,dev/{pts,shm,disk/by-label}}
    mount -t overlay -o "lowerdir=/,upperdir=$machine/upper,workdir=$machine/scratch" overlay "$machine/root" ||
        skip "the kernel has no overlay file system"
    prepare_root "$machine/root" "$2"
    # dpkg knows only what the package depends on. It would take seconds to read the host's database.
    mkdir -p "$machine"/dpkg/{info,updates,triggers}
    for name in libc6 adduser fuse3; do
        printf 'Package: %s\nStatus: install ok installed\nVersion: 1\nArchitecture: all\nMaintainer: -\nDescription: -\n\n' $name
        : >"$machine/dpkg/info/$name.list"
    done >"$machine/dpkg/status"
    mount --bind "$machine/dpkg" "$machine/root/var/lib/dpkg"
    cp -a /dev/{null,zero,full,random,urandom,tty,fuse} "$machine/dev"
    ln -s pts/ptmx "$machine/dev/ptmx"
    touch "$machine/net"
    unshare --net="$machine/net" ip link add eth0 up type veth peer name "to$1" netns 1 || die "cannot connect $1"
    ip link set "to$1" master lan up
}

has_booted() { on "$1" systemctl is-active basic.target; }
boot() { # ADDRESS
    local group
    group=$(mktemp -d "$cgroups/boot.XXXXXX") && chmod 755 "$group"
    (
        echo 0 >"$group/cgroup.procs" &&
            exec nsenter --net="$work/machines/$1/net" unshare --pid --mount --uts --ipc --cgroup --fork \
                --kill-child "$top/tests/system/boot/init" "$(root_of "$1")" "$work"
    ) </dev/null >>"$work/init-$1.log" 2>&1 &
    starter_of[$1]=$!
    wait_for 60 pgrep --parent $! --exact systemd || die "systemd does not start on $1"
    init_of[$1]=$(pgrep --parent $!)
    wait_for 60 has_booted "$1" || die "$1 does not boot"
}

# cut_power ADDRESS: kills every process of the machine. The machine loses its address.
cut_power() {
    builtin kill -9 "${init_of[$1]}" 2>/dev/null
    wait "${starter_of[$1]}" 2>/dev/null
    unset "init_of[$1]"
    ip_on "$1" address flush dev eth0
}

# new_disk ADDRESS LABEL: an ext4 disk, which the machine sees after plug_disk.
new_disk() {
    local image=$work/machines/$1/$2.img device holder
    truncate --size 4G "$image"
    mkfs.ext4 -q -E lazy_journal_init -J size=4 "$image" || die "cannot create a disk"
    device=$(losetup --find --show "$image") || skip "there is no free loop device"
    # Detached while it is open, the device lasts until this test ends, however that happens.
    # shellcheck disable=SC2034
    exec {holder}<"$device"
    losetup --detach "$device"
    cp -a "$device" "$work/machines/$1/dev/$2"
}
plug_disk() { ln -s "../../$2" "$work/machines/$1/dev/disk/by-label/$2"; }
unplug_disk() { rm "$work/machines/$1/dev/disk/by-label/$2"; }

# Builds the package of this tree, as /run/work/new/*.deb on each machine.
make_package() {
    mkdir "$work/new"
    ln -s "$BUILD"/fs/{toystored,mount.toystore,cli/toystore} "$work/new"
    "$top/tests/system/boot/package.sh" "$top" "$work/new" "$work/new" >"$work/package.log" 2>&1 || die "no package"
}

# must ADDRESS COMMAND
must() { on "$1" "$2" </dev/null >>"$work/commands.log" 2>&1 || die "$1: status $? from: $2"; }

# add_unit ADDRESS NAME: writes standard input to a unit file or a drop-in.
add_unit() { install -D -m 644 /dev/stdin "$(root_of "$1")/etc/systemd/system/$2"; }

# add_networking ADDRESS: a service that is ordered like that of ifupdown, and takes the link down when it stops.
add_networking() {
    add_unit "$1" networking.service <<'END'
[Unit]
DefaultDependencies=no
Wants=network.target
After=local-fs.target
Before=network.target network-online.target shutdown.target
Conflicts=shutdown.target
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=ip link set eth0 up
ExecStop=ip link set eth0 down
[Install]
WantedBy=multi-user.target network-online.target
END
    must "$1" 'systemctl enable --now networking'
}

# shut_down ADDRESS SECONDS: a shutdown that stops short of ending systemd and the journal.
shut_down() {
    printf '[Unit]\nDefaultDependencies=no\nRequires=%s\nAfter=%s\n' "shutdown.target umount.target"{,} | add_unit "$1" stopped.target
    must "$1" "timeout $2 systemctl start --job-mode=replace-irreversibly stopped.target && journalctl --sync"
    on "$1" journalctl --output cat >"$work/shutdown-$1.log"
    ! grep 'ordering cycle' "$work/shutdown-$1.log" || fail "$1: the units have an ordering cycle"
}

# logged_in_order ADDRESS PATTERN...: in the journal up to the last shut_down, the last line that begins with each
# pattern precedes that of the next pattern.
logged_in_order() {
    local pattern line previous=0
    for pattern in "${@:2}"; do
        line=$(grep -nE "^($pattern)" "$work/shutdown-$1.log" | tail -n 1)
        line=${line%%:*}
        ((${line:-0} > previous)) || fail "$1: \"$pattern\" is missing or too early in: ${*:2}"
        previous=${line:-0}
    done
}
