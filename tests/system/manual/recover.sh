#!/usr/bin/env bash
# The operations guide: rotating the secret, repairing a corrupt node, and losing a majority for good.
# shellcheck source=tests/system/manual/machines.sh
. "$(dirname "$0")/machines.sh"

deploy
on 10.0.0.1 install -m 600 /etc/toystore/secret /mnt/old-secret
follow operations.md "Rotate the secret"
on 10.0.0.1 toystore --secret-file /mnt/old-secret ls >/dev/null 2>&1 && fail "the old secret still works"
on 10.0.0.1 cmp /mnt/toy/report.txt /run/work/files/report.txt || fail "the mount did not follow the new secret"

follow operations.md "Checksums, scrub and repair" 01
on 10.0.0.2 'systemctl stop toystored && echo corrupt > /var/lib/toystore/node/db/CURRENT'
follow operations.md "Checksums, scrub and repair" 02
wait_for 60 on 10.0.0.2 toystore status || fail "the repaired node is not healthy"
files_are_intact 10.0.0.2

skip_final_check "two of three machines are destroyed"
destroy_machine 10.0.0.2
destroy_machine 10.0.0.3
reports_outage() { on 10.0.0.1 toystore status 2>&1 | grep "1 of 3 nodes.*reads and writes fail"; }
wait_for 60 reports_outage || die "status does not report the outage"
on 10.0.0.1 toystore remove 10.0.0.2 --force --no-wait 2>/dev/null && fail "a removal needs no --accept-loss"
follow operations.md "Recover from a lost quorum"
files_are_intact 10.0.0.1
on 10.0.0.1 toystore put after yes || fail "the survivor takes no writes"
lists_removals() { [ "$(on 10.0.0.1 toystore losses | grep -c " accepted: ")" = 2 ]; }
wait_for 60 lists_removals || fail "the accepted losses are not recorded"
on 10.0.0.1 toystore losses 2>&1 | grep -q "not all lost files are known by name" ||
    fail "losses does not say that the lost files are unknown"
