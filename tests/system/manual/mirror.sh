#!/usr/bin/env bash
# The operations guide: a mirror between two clusters with different secrets, failover and failback.
# shellcheck source=tests/system/manual/machines.sh
. "$(dirname "$0")/machines.sh"
first=10.0.0.1 second=10.0.0.11

has() { [ "$(on "$1" toystore get "$2" 2>&1)" = "$3" ] || die "$1 does not have \"$3\" in $2"; } # SITE KEY TEXT
lacks() { ! on "$1" toystore ls "${2%/*}" | grep -qxF "${2##*/}" || die "$1 has $2"; }            # SITE KEY
takes_snapshots() { on "$1" 'toystore snapshot probe && toystore snapshot --release probe'; }

for site in $first $second; do
    new_machine "$site"
    on "$site" "umask 077 && toystore secret > /etc/toystore/secret && echo 'host = $site' >> /etc/toystore/toystored.conf &&
        mkdir /etc/toystore/mirrors && systemctl start toystored" || die "cannot start $site"
    wait_for 60 takes_snapshots "$site" || die "$site takes no snapshots"
done

on $first toystore put photos/caption first
follow operations.md "Off-site mirror"
has $second photos/caption first
on $first toystore put photos/caption second
follow operations.md "Schedule the mirror"
has $second photos/caption second

on $first "toystore put photos/unsent lost && systemctl kill toystored"
follow operations.md "Fail over to the mirror"
has $second photos/caption second
on $second toystore put photos/caption third

on $first "systemctl start toystored && toystore status --wait 60" || die "the first site does not come back"
on $first systemctl start toystore-mirror@photos.service 2>"$work/refusal" && die "the former source has sent a cut"
grep -q "has failed over" "$work/refusal" || die "the refusal is: $(cat "$work/refusal")"
has $second photos/caption third

follow operations.md "Fail back"
has $first photos/caption third
lacks $first photos/unsent
on $first "toystore put photos/caption fourth && systemctl start toystore-mirror@photos.service" || die "no mirror after the failback"
has $second photos/caption fourth
