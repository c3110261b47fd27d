#!/usr/bin/env bash
# The operations guide: importing data into a single node, growing it to three, finding the holder of a lock, and a bug report.
# shellcheck source=tests/system/manual/machines.sh
. "$(dirname "$0")/machines.sh"

for address in 10.0.0.1 10.0.0.2 10.0.0.3; do new_machine "$address"; done
on 10.0.0.1 'systemctl start toystored && toystore status --wait 60' >/dev/null 2>&1 || die "the single node does not start"
on 10.0.0.1 'mkdir -p /mnt/new /mnt/old/a && cd /mnt/old && head -c 700000 /dev/urandom > a/large && ln a/large link &&
    truncate -s 100M sparse && chmod 640 link' || die "cannot create the files to import"
placeholders=(["acl 10.0.0.1"]="acl localhost") # a node without a seed listens only there
follow operations.md "Import existing data"
placeholders=()

follow deployment.md "Install with systemd" 02 # the secret
follow operations.md "Grow from one node to three"
follow deployment.md "Mount at boot (fstab)"

# The imported files survive on the two new nodes alone.
on 10.0.0.1 systemctl stop toystored
on 10.0.0.1 diff -r /mnt/old /mnt/toy/projects || fail "the imported files differ"
[ "$(on 10.0.0.1 "stat -c '%h %a' /mnt/toy/projects/link")" = "2 640" ] || fail "the import has lost a link or a mode"
[ "$(on 10.0.0.1 stat -c %b /mnt/toy/projects/sparse)" = 0 ] || fail "the import has filled a hole"
on 10.0.0.1 systemctl start toystored

on 10.0.0.1 'flock --no-fork /mnt/toy/report.txt sh -c "echo \$\$ > /run/work/holder && exec sleep 200"' &
wait_for 60 test -s "$work/holder" || die "cannot lock the file"
follow operations.md "Find the holder of a lock"
grep -qw "$(cat "$work/holder")" "$work/step.log" || fail "the holder of the lock is not listed"
command kill "$(cat "$work/holder")"

follow operations.md "Report a bug"
[ "$(on 10.0.0.1 tar -tzf /var/backups/bug.tar.gz | grep -c 'members/.*/ring.json')" = 3 ] || fail "the report lacks a node"
