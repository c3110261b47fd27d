# shellcheck shell=bash disable=SC2154 # lib.sh and the trap set the variables
# programs.sh: where other people's programs are tested. Sourced after lib.sh, by tests whose checks
# take a directory.
#
# `bash NAME.sh DIR` runs the same checks in a directory of any file system, without a mount: what
# they say on ext4 is what is right here, too.

[ $# = 0 ] || given=$(mktemp -d "$1/toystore-test.XXXXXX") || die "no directory $1"
chmod 755 "$work" ${given:+"$given"} # for other users
if [ -n "${given:-}" ]; then
    trap 'status=$?; rm -rf "$given"; (exit $status); finish' EXIT
fi

# Whether there are mounts, which can be killed and be seen from others.
on_mounts() { [ -z "${given:-}" ]; }

# mount_alone [options]: $work/alone, of one node that stores.
mount_alone() { start_mount alone --data "$work/alone-data" --host "$(host 20)" "$@"; }

# mount_client [options]: $work/client, which stores nothing, of three nodes.
mount_client() {
    [ -n "${pid_of[1]:-}" ] || start_cluster 3
    start_mount client --seed "$(host 1)" --host "$(host 21)" "$@"
}

# kill_mount NAME: with no chance to publish anything; mount_NAME brings it back.
kill_mount() {
    kill -9 "${pid_of[$1]}"
    wait "${pid_of[$1]}" 2>/dev/null
    unset "pid_of[$1]"
    umount -l "$work/$1"
}

# become USER: ${by[@]} in front of a command runs it as that user, whose name or number it is.
become() {
    local uid
    by=(env "PATH=/usr/bin:$PATH") # the programs that every user has
    [ "$1" != root ] || return 0
    uid=$(id -u "$1" 2>/dev/null) || uid=$1
    if setpriv --reuid "$uid" --clear-groups true 2>/dev/null; then
        by+=(setpriv --reuid "$uid" --regid "$uid" --clear-groups)
    else # the test runs without root: a namespace in which its user has that number
        by+=(unshare --user --map-user="$uid" --map-group="$uid" --)
    fi
}

# make_package VERSION: $work/sample.deb, of $work/package.
make_package() {
    local i share=$work/package/usr/share/sample
    mkdir -p "$share" "$work/package/DEBIAN"
    printf '%s\n' "Package: sample" "Version: $1" "Architecture: all" "Maintainer: nobody" \
        "Description: a sample" >"$work/package/DEBIAN/control"
    for ((i = 0; i < 30; i++)); do
        echo "$1 $i" >"$share/$i"
    done
    dpkg-deb --root-owner-group -b "$work/package" "$work/sample.deb" >/dev/null || die "dpkg-deb: status $?"
}

install_package() { # DIR: the root of a system of its own
    mkdir -p "$1/var/lib/dpkg"
    touch "$1/var/lib/dpkg/status"
    PATH=$PATH:/usr/sbin:/sbin dpkg --root="$(realpath "$1")" --force-not-root --log="$work/dpkg" -i "$work/sample.deb"
}
