#!/usr/bin/env bash
# The operations guide: replacing a data directory and a node, and changing an address.
# shellcheck source=tests/system/manual/machines.sh
. "$(dirname "$0")/machines.sh"

deploy
old=$(member_id 10.0.0.2 alive)
on 10.0.0.2 'systemctl kill toystored && find /var/lib/toystore/node -mindepth 1 -delete'
follow operations.md "Replace the data directory" 01
has_new_id() { member_id 10.0.0.2 alive | grep -qx '[0-9a-f]\{16\}' && [ "$(member_id 10.0.0.2 '(?!alive).*')" = "$old" ]; }
wait_for 60 has_new_id || die "members does not tell the old node from the new one"
placeholders=([OLD_ID]=$old [NEW_ID]=$(member_id 10.0.0.2 alive))
follow operations.md "Replace the data directory" 02
files_are_intact 10.0.0.2

destroy_machine 10.0.0.3
wait_for 60 sh -c 'ssh 10.0.0.1 toystore members | grep "10.0.0.3.* dead"' || die "10.0.0.3 does not count as dead"
new_machine 10.0.0.4
follow operations.md "Replace a dead node"
files_are_intact 10.0.0.4

on 10.0.0.4 'ip address delete 10.0.0.4/24 dev eth0 && ip address add 10.0.0.9/24 dev eth0'
mv /run/machines/10.0.0.4 /run/machines/10.0.0.9
follow operations.md "Change a node's address"

# The files survive on the two replacements alone.
on 10.0.0.1 systemctl kill toystored
files_are_intact 10.0.0.9
on 10.0.0.1 systemctl start toystored # for the final check
