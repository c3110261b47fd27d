#!/usr/bin/env bash
# The operations guide: snapshots, quotas, changes, and restoring from snapshots and backups.
# shellcheck source=tests/system/manual/machines.sh
. "$(dirname "$0")/machines.sh"

deploy
follow operations.md "Snapshots and retention"
on 10.0.0.2 toystore config retention | grep -q 1h:2d || fail "the retention has not changed"
# The snapshot of a full hour would keep big.iso, which must go with the named snapshot.
on 10.0.0.1 toystore config retention none >/dev/null || die "cannot turn automatic snapshots off"
follow operations.md "Disk usage and quotas"

on 10.0.0.1 'head -c 3M /dev/urandom > /mnt/toy/big.iso && toystore snapshot before-upgrade' || die "no snapshot"
on 10.0.0.1 'rm -r /mnt/toy/photos/2026 && echo "second draft" > /mnt/toy/report.txt'
sleep 2
placeholders=([1d]=2s)
follow operations.md "See what changed since yesterday"
placeholders=()
follow operations.md "Restore a deleted file or directory"
follow operations.md "Restore an earlier version"
on 10.0.0.1 mv /mnt/toy/report.old.txt /mnt/toy/report.txt
files_are_intact 10.0.0.2

stored_kib() { du -sk "$work/machine-10.0.0.2/var/lib/toystore/node/packs" | awk '{print $1}'; }
before=$(stored_kib)
follow operations.md "Free space on a full disk"

follow operations.md "Backup and disaster recovery"
on 10.0.0.1 tar -xOf /var/backups/everything.tar report.txt | cmp - "$work/files/report.txt" || fail "the backup lacks a file"
on 10.0.0.1 diff -r /mnt/toy/copy /run/work/files || fail "the restored copy differs"
follow operations.md "Schedule nightly backups"
placeholders=([2026-W52]=$(on 10.0.0.1 ls /var/backups/toystore))

space_is_free() { [ "$(stored_kib)" -lt $((before - 2048)) ]; }
wait_for 120 space_is_free || fail "the deleted file still uses its space"

follow operations.md "Remove or copy a tree"
on 10.0.0.1 test ! -e /mnt/toy/trial || fail "the tree is not removed"

on 10.0.0.1 rm -r /mnt/toy/photos/2026
follow operations.md "Restore a path from a backup"
files_are_intact 10.0.0.2

# Lose the whole cluster, and keep only the backups.
on 10.0.0.1 umount /mnt/toy
for address in 10.0.0.1 10.0.0.2 10.0.0.3; do destroy_machine "$address"; done
mv "$work/machine-10.0.0.1/var/backups/toystore" "$work/off-site"
mkdir "$work/lost" && mv "$work"/machine-* "$work/lost"
for address in 10.0.0.1 10.0.0.2 10.0.0.3; do new_machine "$address"; done
follow deployment.md "Install with systemd"
on 10.0.0.1 cp -a /run/work/off-site /var/backups/toystore
follow operations.md "Restore a whole cluster"
files_are_intact 10.0.0.3
