# shellcheck shell=bash
# Simulated machines on which the tests run the guides' commands word for word.
#
# A machine is a network namespace on a shared bridge, and a mount namespace with its own /etc, /mnt,
# /var/lib and /var/backups, prepared as the Debian package leaves them. bin/ has stand-ins for ssh, chattr, mail and
# systemctl; tests/system/boot/ runs the real package under systemd.
# shellcheck source=/dev/null
. "$(dirname "$0")/../lib.sh"
: "${work:?}"
top=$(realpath "$(dirname "$0")/../../..")

# The machines hide some directories of this host, so they reach everything through /run.
mount -t tmpfs tmpfs /run
mkdir /run/machines /run/source /run/build /run/work /run/sbin
mount --bind "$top" /run/source
mount --bind "$BUILD" /run/build
mount --bind "$work" /run/work
ln -s /run/build/fs/{toystored,mount.toystore,cli/toystore} /run/sbin
if ! ip link add lan type bridge ||
    ! mount -t overlay overlay -o "lowerdir=/run/sbin:$(realpath /sbin)" "$(realpath /sbin)"; then
    skip "the kernel has no bridges or no overlay file system"
fi
ip link set lan up
PATH=/run/source/tests/system/manual/bin:/run/sbin:$PATH
unset XDG_STATE_HOME TMPDIR

# The nodes must be gone before lib.sh removes their directories.
end_machines() {
    local status=$? machine
    [ "$status" != 0 ] || has_failed || check_after_kills
    for machine in /run/machines/*; do
        [ ! -e "$machine" ] || on "${machine##*/}" systemctl kill toystored
    done
    rm -f "$work/has-killed"
    return "$status"
}
trap 'end_machines; finish' EXIT

# shellcheck source=tests/system/manual/follow.sh
. "$top/tests/system/manual/follow.sh"
on() { ssh "$@"; } # ADDRESS COMMAND

# new_machine ADDRESS: a machine with the package installed and nothing started.
new_machine() {
    local address=$1 root=$work/machine-$1 pid directory
    mkdir -p "$root"/{mnt,var/backups,var/lib/toystore/node,etc/toystore,etc/cron.hourly}
    cp -a /etc/{alternatives,ld.so.cache,nsswitch.conf,hosts} "$root/etc" 2>/dev/null
    cp "$top/fs/service/toystored.conf" "$root/etc/toystore"
    # A user namespace may have only one user.
    printf '%s:x:0:0::/:/bin/sh\n' root toystore >"$root/etc/passwd"
    printf '%s:x:0:\n' root toystore >"$root/etc/group"

    unshare --net --mount sleep infinity &
    pid=$!
    disown
    wait_for 10 grep -qx sleep "/proc/$pid/comm" || die "cannot create the machine $address"
    echo "$pid" >"/run/machines/$address"
    for directory in mnt var/backups var/lib etc; do
        nsenter --target "$pid" --mount mount --bind "/run/work/machine-$address/$directory" "/$directory" ||
            die "cannot give $address its own /$directory"
    done
    ip link add "to$address" master lan up type veth peer name eth0 netns "$pid" || die "cannot connect $address"
    on "$address" "ip link set lo up && ip link set eth0 up && ip address add $address/24 dev eth0"
}

# destroy_machine ADDRESS: its node dies, and it leaves the network for good.
destroy_machine() {
    on "$1" systemctl kill toystored
    ip link delete "to$1"
}

# deploy: three nodes with a secret, a mount on the first, and a few files.
deploy() {
    local address
    for address in 10.0.0.1 10.0.0.2 10.0.0.3; do new_machine "$address"; done
    follow deployment.md "Install with systemd"
    follow deployment.md "Mount at boot (fstab)"
    mkdir -p "$work/files/photos/2026"
    head -c 700000 /dev/urandom >"$work/files/photos/2026/cat.jpg"
    echo "a cat" >"$work/files/photos/2026/caption"
    echo "first draft" >"$work/files/report.txt"
    on 10.0.0.1 cp -r /run/work/files/. /mnt/toy || die "cannot write to the mount"
}

# files_are_intact ADDRESS: that machine's node returns the files that deploy wrote.
files_are_intact() {
    local file
    for file in photos/2026/cat.jpg photos/2026/caption report.txt; do
        on "$1" toystore get "$file" | cmp -s - "$work/files/$file" || die "$file is lost or wrong at $1"
    done
}

# member_id HOST STATE: the id of the storage node at HOST whose state matches the regular expression.
member_id() {
    on 10.0.0.1 toystore --json members | python3 -c '
import json, re, sys
print(*(member["id"] for member in json.load(sys.stdin)
        if member["storing"] and member["host"] == sys.argv[1] and re.fullmatch(sys.argv[2], member["state"])))
' "$1" "$2"
}
