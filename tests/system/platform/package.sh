#!/usr/bin/env bash
# fs/package makes a package that dpkg installs, upgrades, removes and purges, and the data survives all of
# it. The service starts as its unit says, tells what it waits for, and when it serves and stops. Mounts work
# as systemd makes them out of fstab.
# Installed over file systems of the test's own, which end with it.
. "$(dirname "$0")/../lib.sh"
top=$(realpath "$(dirname "$0")/../../..")
data=/var/lib/toystore conf=/etc/toystore/toystored.conf
unit=/usr/lib/systemd/system/toystored.service

# ---- the package ----
package=$(BUILD=$BUILD/package "$top/fs/package" "$work" 2>"$work/package.log") || die "fs/package: status $?"
[ "$package" = "$(ls "$work"/toystore_*.deb)" ] || die "fs/package prints '$package'"
"$top/fs/package" "$work/nowhere" >"$work/out" 2>/dev/null && fail "a package in a directory that is not there"
[ ! -s "$work/out" ] || fail "fs/package says on standard output: $(cat "$work/out")"

dpkg-deb --fsys-tarfile "$package" | tar -t >"$work/files"
for name in /usr/share/toystore/toystored.conf "$unit" /usr/sbin/toystored /usr/sbin/mount.toystore /usr/bin/toystore \
    "/usr/lib/$(gcc -print-multiarch)/"{libtoystore.so,libtoystore.so.0,pkgconfig/toystore.pc} \
    /usr/include/toystore/toystore.h /usr/share/man/man8/toystored.8.gz /usr/share/man/man1/toystore.1.gz \
    /usr/lib/systemd/system/toystore-backup.{service,timer} /usr/lib/toystore/backup \
    /usr/lib/systemd/system/toystore-mirror@.{service,timer} /etc/toystore/mirrors/ \
    /usr/share/toystore/{alerts.yml,grafana.json} /usr/sbin/mount.fuse.toystore \
    /usr/share/bash-completion/completions/{toystore,toystored,mount.toystore}; do
    grep -qFx ".$name" "$work/files" || fail "$name is not in the package"
done
grep '^\./etc/.*[^/]$' "$work/files" && fail "an upgrade would replace these files, or ask about them"
[ "$(dpkg-deb -f "$package" Version)" = "$("$top/node/system/release" package)" ] || fail "the package has another version"

if [ "$(awk '{sum += $3} END {print sum}' /proc/self/uid_map)" = 1 ]; then
    skip_part "only root can install the package"
    exit
fi

# ---- installed, without systemd ----
mkdir "$work/over"
mount -t tmpfs none "$work/over"
for directory in usr etc var; do
    mkdir "$work/over/$directory" "$work/over/$directory.work"
    mount -t overlay overlay \
        -o "lowerdir=/$directory,upperdir=$work/over/$directory,workdir=$work/over/$directory.work" \
        "/$directory" || die "no overlay over /$directory"
done
mount -t tmpfs none /run # where this machine's own systemd listens
PATH=/usr/sbin:/usr/bin:/sbin:/bin
dpkg -P toystore >/dev/null 2>&1 # this machine's own
rm -rf /etc/toystore "$data"
printf 'PRUNEPATHS="/tmp"\nPRUNEFS="NFS afs"\n' >/etc/updatedb.conf
dpkg -i "$package" >"$work/dpkg.log" 2>&1 || die "dpkg -i: status $?"
grep -qx 'PRUNEFS="NFS afs fuse.toystore"' /etc/updatedb.conf || fail "updatedb will read whole clusters: $(cat /etc/updatedb.conf)"
[ "$(stat -c %U:%G:%a $data)" = root:toystore:1770 ] || fail "$data is $(stat -c %U:%G:%a $data)"
cmp $conf "$top/fs/service/toystored.conf" || fail "the first installation creates no configuration"
grep -q "systemctl enable --now toystored" "$work/dpkg.log" || fail "dpkg does not tell how to start"

if command -v systemd-analyze >/dev/null; then
    systemd-analyze verify --man=no $unit ${unit%/*}/toystore-backup.timer ${unit%/*}/toystore-mirror@.{service,timer} >"$work/out" 2>&1 || fail "the unit: $(cat "$work/out")"
    systemd-analyze security --offline=true --threshold=30 $unit >"$work/out" 2>&1 || fail "the unit is open: $(tail -n 1 "$work/out")"
else
    skip_part "systemd is not installed"
fi

# ---- the service ----
cat >"$work/manager.py" <<'EOF'
import os, socket, sys
manager = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
manager.bind(sys.argv[1].replace("@", "\0"))
if os.path.exists(sys.argv[1]):
    os.chmod(sys.argv[1], 0o777)
while True:
    print(manager.recv(4096).decode(), flush=True)
EOF
for notify_socket in @toystore-test /run/notify; do # both kinds that there are; the last is systemd's
    python3 "$work/manager.py" $notify_socket >>"$work/told" &
    pid_of[$notify_socket]=$!
    wait_for 10 grep -q "$notify_socket\$" /proc/net/unix || die "no service manager"
done

setting() { sed -n "s/^$1=//p" $unit; }
start_service() {
    : >"$work/told"
    # shellcheck disable=SC2046
    setpriv --reuid "$(setting User)" --regid "$(setting Group)" --clear-groups env -i $(setting Environment) \
        NOTIFY_SOCKET="$notify_socket" \
        $(setting ExecStart) 2>>"$work/service.log" &
    pid_of[service]=$!
}
told() { wait_for "$1" grep -q "$2" "$work/told"; }
stop_service() {
    stop_node service || fail "the service ends with $?"
    told 5 "^STOPPING=1$" || fail "systemd is not told that the service stops"
}

notify_socket=@toystore-test start_service
told 20 "^READY=1$" || die "systemd is not told that the service is ready"
toystore put greeting hello || fail "the service does not serve"
[ "$(stat -c %U $data/node)" = toystore ] || fail "the data is not in $data/node"
for night in 1 2; do
    sleep 1 # names are times
    # shellcheck disable=SC2091 # runs the command of the unit
    $(sed -n 's/^ExecStart=//p' /usr/lib/systemd/system/toystore-backup.service) || fail "backup $night: status $?"
done
toystore restore /var/backups/toystore/* found || fail "restore of the backups: status $?"
[ "$(toystore get found/greeting)" = hello ] || fail "the backups do not have the file"
stop_service

# A secret that the service cannot read does not leave the door open.
(umask 077 && toystore secret >/etc/toystore/secret)
start_service
wait "${pid_of[service]}" && fail "the service starts without the secret"
told 5 "^STATUS=.*/etc/toystore/secret: Permission denied" || fail "systemd is not told why"
timeout 120 runuser -u toystore -- toystored --store memory 2>"$work/by-hand" &
by_hand=$!
wait_for 60 grep -q "warning: /etc/toystore/secret is not used" "$work/by-hand" ||
    fail "without systemd, it is passed over in silence"
builtin kill $by_hand
wait $by_hand
chmod 644 /etc/toystore/secret
start_service
wait "${pid_of[service]}"
[ $? = 2 ] || fail "systemd would start again and again what others' eyes on the secret stop"
chgrp toystore /etc/toystore/secret && chmod 640 /etc/toystore/secret

# A node that joins: seeds, one of which is there in the end.
start_service
told 20 "^READY=1$" || die "the service does not start with a secret"
pid_of[founder]=${pid_of[service]}
mkdir /var/lib/joining && chown toystore /var/lib/joining
printf 'host = 127.0.0.2\nseed = 127.0.0.3\nseed = 127.0.0.4\ndata = /var/lib/joining\n' >>$conf
start_service
told 20 "^STATUS=waiting for a seed to answer (127.0.0.3 and others)" || fail "systemd is not told what the service waits for"
grep -q "^READY=1$" "$work/told" && fail "ready without a cluster"
kill "${pid_of[service]}" && wait "${pid_of[service]}"
sed -i 's/127.0.0.4/127.0.0.1/' $conf
start_service
told 30 "^READY=1$" || fail "the second node does not join"

# ---- fstab ----
generator=/usr/lib/systemd/system-generators/systemd-fstab-generator
source=127.0.0.9,127.0.0.1,127.0.0.2 options=_netdev,nofail,x-systemd.automount,host=127.0.0.5
mkdir "$work/toy" "$work/units"
if [ -x $generator ]; then
    echo "$source $work/toy toystore $options 0 0" >"$work/fstab"
    SYSTEMD_FSTAB=$work/fstab $generator "$work/units" "$work/units" "$work/units" || fail "systemd does not read fstab"
    mount_setting() { sed -n "s/^$1=//p" "$work"/units/*.mount; }
    source=$(mount_setting What) options=$(mount_setting Options)
    [ "$(mount_setting Type):$(mount_setting Where)" = "toystore:$work/toy" ] || fail "systemd would mount something else"
else
    skip_part "systemd is not installed"
fi
mount "$source" "$work/toy" -t toystore -o "${options/nofail,/}" || fail "the mount of fstab: status $?"
[ "$(cat "$work/toy/greeting")" = hello ] || fail "the mount does not show what the service has stored"
mount -o remount,ro "$work/toy" || fail "remount,ro: status $?"
touch "$work/toy/greeting" 2>/dev/null && fail "remount,ro: files can be written"
mount -o remount,rw "$work/toy" && touch "$work/toy/greeting" || fail "remount,rw: status $?"
umount "$work/toy" || fail "umount"

# For an automount, the kernel lets through only the process group in which systemd has started the mount.
mount.toystore "$work/toy" --seed 127.0.0.9 2>/dev/null &
pid_of[waiting]=$!
groups_of_mount() { ps -C mount.toystore -o pgid=; }
both_wait() { [ "$(groups_of_mount | wc -l)" = 2 ]; }
wait_for 10 both_wait || fail "mount.toystore does not go to the background"
[ "$(groups_of_mount | sort -u | wc -l)" = 1 ] || fail "mount.toystore leaves its process group before it has mounted"
kill "${pid_of[waiting]}"
stop_service
stop_node founder || fail "the founder ends with $?"

# ---- completion ----
complete_words() { # WORD...: what bash offers for the last one
    COMP_LINE=$*
    COMP_POINT=${#COMP_LINE}
    _toystore "$1" "${*: -1}" "${*: -2:1}"
    echo "${COMPREPLY[*]}"
}
# shellcheck source=/dev/null
. /usr/share/bash-completion/completions/toystore
[ "$(complete_words toystore --node 127.0.0.1 rep)" = "replace repair report" ] || fail "completion of commands"
[ "$(complete_words toystored --log-level w)" = warning ] || fail "completion of values"
[ "$(complete_words mount.toystore --write)" = --write-quorum ] || fail "completion of options"

# ---- another version, none, and purged ----
data_is_there() { [ -f $data/node/CLUSTER ] && [ "$(stat -c %U $data/node)" = toystore ]; }
dpkg -i "$package" >"$work/dpkg.log" 2>&1 || fail "dpkg -i over it: status $?"
[ "$(grep -c fuse.toystore /etc/updatedb.conf)" = 1 ] || fail "updatedb.conf has it twice: $(cat /etc/updatedb.conf)"
grep -q '^seed = 127.0.0.1$' $conf || fail "an upgrade changes the configuration"
wanted=/etc/systemd/system/timers.target.wants
mkdir -p $wanted
ln -s /lib/systemd/system/toystore-backup.timer $wanted
ln -s /lib/systemd/system/toystore-mirror@.timer $wanted/toystore-mirror@far.timer
ln -s ../toystore-own.timer $wanted
dpkg -r toystore >"$work/dpkg.log" 2>&1 || fail "dpkg -r: status $?"
grep -qx 'PRUNEFS="NFS afs"' /etc/updatedb.conf || fail "what is left in updatedb.conf: $(cat /etc/updatedb.conf)"
[ -f $conf ] && data_is_there || fail "dpkg -r removes more than programs"
[ ! -e /usr/sbin/toystored ] || fail "dpkg -r leaves the programs"
dpkg -P toystore >"$work/dpkg.log" 2>&1 || fail "dpkg -P: status $?"
[ ! -e $conf ] || fail "dpkg -P leaves the configuration"
[ "$(cd $wanted && echo toystore*)" = toystore-own.timer ] || fail "dpkg -P leaves these timers: $(ls $wanted)"
[ -f /etc/toystore/secret ] || fail "dpkg -P deletes the secret"
data_is_there || fail "dpkg -P deletes data"
grep -q "rm -r $data" "$work/dpkg.log" || fail "dpkg -P does not tell how to delete the data"

# ---- an unattended upgrade from 0.1.0, whose configuration was a conffile with other comments ----
mkdir -p "$work"/old/{DEBIAN,etc/toystore}
echo "# other comments" >"$work/old$conf"
echo $conf >"$work/old/DEBIAN/conffiles"
printf '%s\n' "Package: toystore" "Version: 0.1.0" "Architecture: $(dpkg --print-architecture)" \
    "Maintainer: toystore <toystore@localhost>" "Description: the previous release" >"$work/old/DEBIAN/control"
dpkg-deb --build "$work/old" "$work/old.deb" >/dev/null || die "no package of 0.1.0"
# Container images often set --force-confold.
unattended() { dpkg --refuse-confold,confnew,confdef,downgrade "$@" </dev/null >"$work/dpkg.log" 2>&1; }
unattended -i "$work/old.deb" || die "0.1.0 is not installed: $(cat "$work/dpkg.log")"
echo "seed = 127.0.0.1" >>$conf
cp $conf "$work/edited"
unattended -i "$package" && [ -x /usr/sbin/toystored ] || fail "the upgrade stops: $(cat "$work/dpkg.log")"
cmp $conf "$work/edited" || fail "the upgrade changes the configuration"
rm $conf
unattended -i "$package" || fail "the upgrade without a configuration stops: $(cat "$work/dpkg.log")"
[ ! -e $conf ] || fail "an upgrade gives a member the configuration of a new cluster"
