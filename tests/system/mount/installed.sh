#!/usr/bin/env bash
# What `meson install` puts in place: mount(8) and fstab find the helper, pkg-config and the shared
# library serve a program, the man pages are there. Installed over a file system of its own, which
# ends with the test.
. "$(dirname "$0")/../lib.sh"
mkdir "$work/upper" "$work/lower"
mount -t tmpfs none "$work/upper"
for directory in usr etc; do
    mkdir -p "$work/upper/$directory.upper" "$work/upper/$directory.work"
    mount -t overlay overlay -o "lowerdir=/$directory,upperdir=$work/upper/$directory.upper,workdir=$work/upper/$directory.work" \
        "/$directory" || die "no overlay over /$directory"
done
meson install -C "$BUILD" --no-rebuild >"$work/install.log" 2>&1 || die "meson install: $(tail -n 3 "$work/install.log")"
mkdir "$work/mnt"

mount -t toystore none "$work/mnt" -o "data=$work/data" || die "mount -t toystore: status $?"
echo hello >"$work/mnt/greeting" || fail "write"
[ "$(cat "$work/mnt/greeting")" = hello ] || fail "read"
umount "$work/mnt" || fail "umount"

echo "none $work/mnt toystore data=$work/data,_netdev,nofail,x-systemd.automount 0 0" >>/etc/fstab
mounted() { mount "$work/mnt"; }
wait_for 20 mounted || die "mount by fstab"
[ "$(cat "$work/mnt/greeting")" = hello ] || fail "read after a remount by fstab"
umount "$work/mnt" || fail "umount"

# Several seeds in a line: mount -a knows what is mounted by its source.
start_cluster 2
mkdir "$work/seeded"
echo "$(host 1),$(host 2):7946 $work/seeded toystore _netdev,nofail,host=$(host 9) 0 0" >>/etc/fstab
for time in first second; do
    mount -a -t toystore || fail "mount -a, the $time time: status $?"
    [ "$(grep -c " $work/seeded " /proc/mounts)" = 1 ] || fail "after the $time mount -a: $(grep toystore /proc/mounts)"
done
umount "$work/seeded" "$work/mnt" || fail "umount of what mount -a has mounted"

# In the mount namespace of another process, with the data directory of this one.
unshare --mount sleep 1000 &
pid_of[other]=$!
apart() { [ "$(readlink "/proc/${pid_of[other]}/ns/mnt")" != "$(readlink /proc/self/ns/mnt)" ]; }
wait_for 5 apart || die "no other mount namespace"
there() { nsenter --mount="/proc/${pid_of[other]}/ns/mnt" "$@"; }
mkdir "$work/apart"
there mount -t tmpfs none "$work/apart" && there mkdir "$work/apart/mnt" || die "no directory in the other namespace"
mount -N "${pid_of[other]}" -t toystore none "$work/apart/mnt" -o "data=$work/data" || die "mount -N: status $?"
[ "$(there cat "$work/apart/mnt/greeting")" = hello ] || fail "the other namespace does not see the files"
grep -q "$work/apart" /proc/mounts && fail "mount -N has mounted in this namespace, too"
there umount "$work/apart/mnt" || fail "umount in the other namespace"
kill_node other

mount -t toystore none "$work/mnt" -o "data=$work/data,no-such-option" 2>"$work/refused.log" && fail "an unknown option was taken"
grep -q no-such-option "$work/refused.log" || fail "the refusal does not name the option: $(cat "$work/refused.log")"

cp "$(dirname "$0")/../entry_points/example.c" "$work/example.c"
gcc "$work/example.c" -o "$work/program" $(PKG_CONFIG_PATH=$(dirname "$(find /usr/local -name toystore.pc)") pkg-config --cflags --libs toystore) ||
    fail "a program does not build against what was installed"
"$work/program" "$work/program-data" || fail "the program: status $?"
for page in mount.toystore.8 toystored.8 toystore.1 toystore-protocol.7 toystore-semantics.7; do
    [ -f "/usr/local/share/man/man${page##*.}/$page" ] || fail "no man page $page"
done
