#!/usr/bin/env bash
# The operations guide: adding, draining and replacing a disk.
# shellcheck source=tests/system/manual/machines.sh
. "$(dirname "$0")/machines.sh"

mount_disk() { on 10.0.0.2 "mkdir -p /var/lib/toystore/$1 && mount -t tmpfs tmpfs /var/lib/toystore/$1" || die "no $1"; }
has_chunks() { on 10.0.0.2 toystore disks | grep -E "/$1 .* [0-9.]+ MiB +ok +0 " || die "$1 has no chunks"; }

deploy
mount_disk hdd1
follow operations.md "Add a disk"
head -c 3M /dev/urandom >"$work/big"
on 10.0.0.1 'cp /run/work/big /mnt/toy && toystore status --wait 60' >/dev/null || die "cannot write"
has_chunks hdd1

mount_disk hdd2
on 10.0.0.2 "echo 'disk = /var/lib/toystore/hdd2' >> /etc/toystore/toystored.conf && systemctl restart toystored"
wait_for 60 on 10.0.0.2 toystore status || die "the node does not come back"
follow operations.md "Drain a disk"
has_chunks hdd2

on 10.0.0.2 umount -l /var/lib/toystore/hdd2
mount_disk hdd2
is_absent() { on 10.0.0.2 toystore disks | grep '/hdd2 .* absent '; }
wait_for 60 is_absent || die "the node has not noticed that the disk is gone"
follow operations.md "Replace a failed disk"
has_chunks hdd2

files_are_intact 10.0.0.2
on 10.0.0.2 toystore get big | cmp -s - "$work/big" || fail "the file has changed"
