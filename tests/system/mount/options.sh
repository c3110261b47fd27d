#!/usr/bin/env bash
# Options of mount(8) do what they say; the source stands in /proc/mounts as it does in fstab.
. "$(dirname "$0")/../lib.sh"
start_cluster 2
source="$(host 1),$(host 2):7946"
mkdir "$work/m"

shown() { awk -v m="$work/m" '$2 == m {print $'"$1"'}' /proc/mounts; } # FIELD: 1 source, 4 options

mount.toystore "$source" "$work/m" -o ro,sync,dirsync,locks=none,nosuid || die "it does not mount"
[ "$(shown 1)" = "$source" ] || fail "/proc/mounts names the source $(shown 1)"
for option in ro sync dirsync nosuid default_permissions; do
    [[ ",$(shown 4)," == *,$option,* ]] || fail "$option is not among $(shown 4)"
done
touch "$work/m/file" 2>"$work/refusal" && fail "ro: a file is made"
grep -q "Read-only file system" "$work/refusal" || fail "ro: $(cat "$work/refusal")"
umount "$work/m" || fail "it does not unmount"

# Those that mount(8) lists for every file system.
ignored=defaults,async,atime,auto,noauto,dev,diratime,nodiratime,exec,group,iversion,noiversion,mand,nomand,_netdev
ignored+=,nofail,relatime,norelatime,strictatime,nostrictatime,lazytime,nolazytime,suid,silent,loud,owner,user,nouser
ignored+=,users,user=alice,x-systemd.automount,X-mount.mkdir=755,symfollow
mount.toystore "$source" "$work/m" -o "$ignored,nosymfollow,noatime" || die "general options of mount(8) are refused"
for option in nosymfollow noatime rw; do
    [[ ",$(shown 4)," == *,$option,* ]] || fail "$option is not among $(shown 4)"
done
ln -s nowhere "$work/m/link" && readlink "$work/m/link" >/dev/null || fail "nosymfollow: a link is not made, or not read"
umount "$work/m" || fail "it does not unmount after nosymfollow"
if [ ! -e /sys/fs/selinux ]; then # as mount(8) does it
    mount.toystore "$source" "$work/m" -o 'context="system_u:object_r:tmp_t:s0:c127,c456",noexec' ||
        die "a label for SELinux is refused"
    [[ ",$(shown 4)," == *,noexec,* ]] || fail "what follows a quoted label is not among $(shown 4)"
    umount "$work/m" || fail "it does not unmount after a label"
else
    skip_part "the kernel has SELinux"
fi
# mount(8) calls this for `mount -o remount`: what the kernel minds changes, the mount goes on.
again() { mount.toystore "$source" "$work/m" -o "remount,$1,$source_options"; }
source_options=host=127.0.0.9,timeout=20,user_id=0,group_id=0 # what fstab and the kernel say stands there, too
mount.toystore "$source" "$work/m" -o noexec,nosuid || die "it does not mount after that"
exec 5>"$work/m/file"
again ro 2>"$work/refusal" && fail "read-only while a file is written"
grep -q "open for writing" "$work/refusal" || fail "remount,ro: $(cat "$work/refusal")"
exec 5>&-
again ro,nodev || fail "remount,ro"
for option in ro noexec nosuid nodev; do
    [[ ",$(shown 4)," == *,$option,* ]] || fail "after remount,ro,nodev $option is not among $(shown 4)"
done
again rw,exec || fail "remount,rw"
[[ ",$(shown 4)," != *,noexec,* && ",$(shown 4)," == *,nosuid,* ]] || fail "after remount,rw,exec: $(shown 4)"
echo x >"$work/m/file" || fail "remount,rw: no file is written"
umount "$work/m" || fail "it does not unmount after remount"
again ro 2>"$work/refusal" && fail "remount of what is not mounted"
grep -q "no toystore is mounted there" "$work/refusal" || fail "remount of nothing: $(cat "$work/refusal")"

mount.toystore "$source" "$work/m" -o rw || die "it does not mount again"
echo x >"$work/m/file" || fail "rw: no file is made"
umount "$work/m" || fail "it does not unmount again"
