#!/usr/bin/env bash
# The order of all units of the package on a machine with a node. A shutdown stops programs, then mounts, then the node,
# then disks and the network. A start is the reverse, and a dead disk delays neither.
# shellcheck source=tests/system/boot/machines.sh
. "$(dirname "$0")/machines.sh"
one=10.0.0.1
run() { must $one "$1"; }

make_package
new_machine $one machine1
give_address $one
for label in hdd1 hdd2 hdd3; do
    new_disk $one $label
    plug_disk $one $label
done
boot $one
run 'dpkg --install /run/work/new/*.deb'
add_networking $one
cat >>"$(root_of $one)/etc/fstab" <<END
LABEL=hdd1 /var/lib/toystore/hdd1 ext4 nofail,x-systemd.device-timeout=0 0 2
LABEL=dead /var/lib/toystore/dead ext4 nofail,x-systemd.device-timeout=0 0 2
LABEL=hdd2 /srv/hdd2 ext4 nofail,x-systemd.device-timeout=0 0 2
LABEL=hdd3 /srv/hdd3 ext4 nofail,x-systemd.device-timeout=0 0 2
none /mnt/own toystore _netdev,nofail,host=127.0.0.9,data=/srv/hdd2/data,disk=/srv/hdd2/disk 0 0
127.0.0.1 /mnt/toy toystore _netdev,nofail,delegate,x-systemd.requires=tunnel.service 0 0
127.0.0.1 /mnt/local toystore noauto 0 0
/mnt/local/part /srv/part none noauto,bind 0 0
END
printf '[Service]\nExecStart=sleep infinity\n' | add_unit $one tunnel.service
# The node takes a while to stop, as a busy one does. The backup and the mirror are running at the shutdown.
printf '[Service]\nExecStop=sleep 1\n' | add_unit $one toystored.service.d/slow.conf
for job in toystore-backup toystore-mirror@; do
    printf '[Service]\nType=simple\nExecStart=\nExecStart=sleep infinity\nExecStop=sleep 1\n' | add_unit $one $job.service.d/long.conf
done
run 'systemctl daemon-reload && systemctl start /var/lib/toystore/hdd1 /srv/hdd{2,3} && systemctl start --no-block /var/lib/toystore/dead'
run 'chown toystore: /var/lib/toystore/hdd1 && mkdir /srv/hdd2/disk && echo "disk = /var/lib/toystore/hdd1" >>/etc/toystore/toystored.conf'
printf '[Unit]\nWants=%s\n' toystore-{backup,mirror@a}.{service,timer} toystored.service mnt-{own,toy}.mount | add_unit $one all.target
run 'touch /etc/toystore/mirrors/a && systemctl start all.target && timeout 90 systemctl start toystore-{backup,mirror@a} /mnt/{own,toy}'
run 'timeout 90 systemctl restart toystored && timeout 90 systemctl start /mnt/local && mkdir /mnt/local/part && systemctl start /srv/part'
run 'mkdir /mnt/hand && mount.toystore /mnt/hand --host 127.0.0.8 --data /srv/hdd3/data && head -c 3M /dev/urandom >/mnt/own/file'
run 'systemctl restart toystore-shutdown && test -e /mnt/hand/.toystore/status'
# The service's user can keep notes, but cannot replace what is root's, whatever it prepared while it owned the directory.
# shellcheck disable=SC2016 # expanded on the machine
run 'cd /var/lib/toystore && rm -r mounted && ln -s /etc mounted && chown -h toystore . mounted && mkdir of-root &&
    timeout 90 systemctl restart toystored && [ "$(stat -c %U:%G:%a /etc of-root | xargs)" = "root:root:755 root:root:755" ] &&
    runuser -u toystore -- sh -c "touch mounted/note && ! mv of-root away && ! mv mounted away"'
# A unit that is added to the package must get its place in the order below, or in docker.sh.
units=$(on $one "dpkg --listfiles toystore | sed -n 's,.*/system/,,p' | LC_ALL=C sort | xargs")
[ "$units" = "$(echo toystore-{backup.{service,timer},disks.target,docker@.service,mirror@.{service,timer},mounts{-pre,}.target} \
    toystore-{remount@,shutdown}.service toystored{-serving.target,.service})" ] || fail "the package has the units $units"

shut_down $one 120
for job in toystore-backup.service toystore-mirror@a.service; do
    for mount in mnt-{own,toy}; do logged_in_order $one "Mounted $mount" "Started $job"; done
    for mount in mnt-{own,toy,local,hand}; do logged_in_order $one "Stopped $job" "Unmounting $mount"; done
done
for mount in mnt-{own,toy,local,hand}; do logged_in_order $one "Unmounted $mount" "Stopped toystore-shutdown"; done
for unit in toystore-{backup,mirror@a}.timer toystore-remount@mnt-toy; do logged_in_order $one "Stopped $unit" "Stopping toystored.service"; done
for last in "Stopping "{toystored.service,tunnel} "Unmounting srv-hdd"{2,3}; do logged_in_order $one "Stopped toystore-shutdown" "$last"; done
for last in "Stopping networking" "Unmounting var-lib-toystore-hdd1"; do logged_in_order $one "Stopped toystored.service" "$last"; done
logged_in_order $one "Unmounted srv-part" "Unmounting mnt-local"
! grep 'Failed unmounting' "$work/shutdown-$one.log" || fail "a file system was busy"
run 'dpkg --purge toystore'
left=$(on $one "systemctl list-units --no-legend 'toystore*'")
[ -z "$left" ] || fail "a purge leaves $left"
