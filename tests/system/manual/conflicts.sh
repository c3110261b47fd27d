#!/usr/bin/env bash
# The operations guide: resolving the conflict that a network partition leaves.
# shellcheck source=tests/system/manual/machines.sh
. "$(dirname "$0")/machines.sh"

deploy
on 10.0.0.1 toystore config quorum sloppy || die "cannot choose the sloppy quorum"
new_machine 10.0.0.4
follow operations.md "Add a node"
on 10.0.0.1 toystore put notes.txt original || die "cannot write"

ip link add other up type bridge
for address in 10.0.0.3 10.0.0.4; do ip link set "to$address" master other; done
sees_two() { on "$1" toystore status 2>&1 | grep "2 of 4 nodes"; }
for address in 10.0.0.1 10.0.0.3; do
    wait_for 60 sees_two "$address" || die "$address does not notice the partition"
    on "$address" toystore put notes.txt "from-$address" || die "$address takes no write in the partition"
done
for address in 10.0.0.3 10.0.0.4; do ip link set "to$address" master lan; done
wait_for 120 on 10.0.0.1 toystore status || die "the partition does not heal"

follow operations.md "Resolve conflicts" 01
sibling=$(on 10.0.0.1 'cat /mnt/toy/.toystore/conflicts/notes.txt/*')
[ "$sibling" != "$(on 10.0.0.1 cat /mnt/toy/notes.txt)" ] || fail "the sibling equals the file"
follow operations.md "Resolve conflicts" 02
[ "$(on 10.0.0.3 toystore get notes.txt)" = "$sibling" ] || fail "the sibling did not become the file"
[ -z "$(on 10.0.0.1 find /mnt/toy/.toystore/conflicts -type f)" ] || fail "the conflict is still listed"
