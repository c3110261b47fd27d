#!/usr/bin/env bash
# The operations guide: the hourly job mails advisory and urgent warnings and the loss of its own node, and nothing otherwise.
# shellcheck source=tests/system/manual/machines.sh
. "$(dirname "$0")/machines.sh"
mailbox=$work/mail-admin@example.org

# run_job ADDRESS: runs the hourly jobs as cron does, which would mail any output to root.
run_job() {
    rm -f "$mailbox"
    [ -z "$(on "$1" run-parts --report /etc/cron.hourly 2>&1 || echo failed)" ] || fail "the job on $1 fails or prints something"
}
expect_mail() { # ADDRESS PATTERN
    run_job "$1"
    grep -q '^Subject: toystore needs attention' "$mailbox" && grep -qE "$2" "$mailbox" || fail "$1 has sent no mail with '$2'"
}
expect_no_mail() { # ADDRESS
    run_job "$1"
    [ ! -e "$mailbox" ] || fail "$1 has sent mail about a healthy cluster: $(<"$mailbox")"
}

deploy
follow operations.md "Alerts by mail"
expect_no_mail 10.0.0.1
expect_no_mail 10.0.0.2

! on 10.0.0.1 toystore backup /dev/full || die "a backup to a full device has succeeded"
on 10.0.0.2 toystore status --wait 60 >/dev/null || fail "a failing backup is not an advisory warning"
expect_mail 10.0.0.2 'backup.*No space left'
on 10.0.0.1 toystore backup /var/backups/all.tar || die "the backup fails"
expect_no_mail 10.0.0.2

on 10.0.0.2 systemctl stop toystored
expect_mail 10.0.0.1 '2 of 3 nodes'
expect_mail 10.0.0.2 'no node answers'
on 10.0.0.2 systemctl start toystored
expect_no_mail 10.0.0.1
