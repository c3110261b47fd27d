#!/usr/bin/env bash
# A shutdown ends the node and a storing mount before it unmounts their disks, and a dead disk delays neither.
# shellcheck source=tests/system/boot/machines.sh
. "$(dirname "$0")/machines.sh"
one=10.0.0.1
run() { on $one "$1" </dev/null >>"$work/commands.log" 2>&1 || die "status $? from: $1"; }

mkdir "$work/new"
ln -s "$BUILD"/fs/{toystored,mount.toystore,cli/toystore} "$work/new"
"$top/tests/system/boot/package.sh" "$top" "$work/new" "$work/new" >"$work/package.log" 2>&1 || die "no package"
new_machine $one machine1
give_address $one
for label in hdd1 hdd2; do
    new_disk $one $label
    plug_disk $one $label
done
boot $one
run 'dpkg --install /run/work/new/*.deb'
cat >>"$(root_of $one)/etc/fstab" <<END
LABEL=hdd1 /var/lib/toystore/hdd1 ext4 nofail,x-systemd.device-timeout=0 0 2
LABEL=dead /var/lib/toystore/dead ext4 nofail,x-systemd.device-timeout=0 0 2
LABEL=hdd2 /srv/hdd2 ext4 nofail,x-systemd.device-timeout=0 0 2
none /mnt/own toystore _netdev,nofail,host=127.0.0.9,data=/srv/hdd2/data,disk=/srv/hdd2/disk 0 0
END
# A shutdown that stops short of ending systemd and the journal.
printf '[Unit]\nDefaultDependencies=no\nRequires=shutdown.target umount.target\nAfter=shutdown.target umount.target\n' \
    >"$(root_of $one)/etc/systemd/system/stopped.target"
# The node takes a while to stop, as a busy one does.
mkdir "$(root_of $one)/etc/systemd/system/toystored.service.d"
printf '[Service]\nExecStop=sleep 1\n' >"$(root_of $one)/etc/systemd/system/toystored.service.d/slow.conf"
run 'systemctl daemon-reload && systemctl start /var/lib/toystore/hdd1 /srv/hdd2 && systemctl start --no-block /var/lib/toystore/dead'
run 'chown toystore: /var/lib/toystore/hdd1 && mkdir /srv/hdd2/disk && echo "disk = /var/lib/toystore/hdd1" >>/etc/toystore/toystored.conf'
run 'timeout 90 systemctl start toystored /mnt/own && timeout 90 systemctl restart toystored'
run 'head -c 3M /dev/urandom >/mnt/own/file'

run 'timeout 120 systemctl start stopped.target && journalctl --sync'
journal=$(on $one journalctl --output cat)
for order in "Stopped toystored.service|Unmounting var-lib-toystore-hdd1" "Stopped toystore-remount|Unmounting srv-hdd2"; do
    seen=$(grep -oE "^($order)" <<<"$journal" | tail -n 2 | paste -sd '|')
    [ "$seen" = "$order" ] || fail "the order of a shutdown: $seen"
done
on $one 'findmnt /var/lib/toystore/hdd1 || findmnt /srv/hdd2' && fail "a disk is still mounted"
run 'dpkg --purge toystore'
left=$(on $one "systemctl list-units --no-legend 'toystore*'")
[ -z "$left" ] || fail "a purge leaves $left"
