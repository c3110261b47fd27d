#!/usr/bin/env bash
# The page for users: a user who cannot read the secret gets a file back, and sees a quota.
# shellcheck source=tests/system/manual/machines.sh
. "$(dirname "$0")/machines.sh"
become_ann='setpriv --reuid 1234 --regid 1234 --clear-groups'
$become_ann true || skip "this user namespace has only one user"
home=/mnt/toy/home/ann

as_ann() { on 10.0.0.1 "cd / && $become_ann bash -e -c $(printf %q "$1")"; }
# page_block HEADING NUMBER: prints that block of commands.
page_block() {
    local steps
    steps=$(mktemp -d "$work/steps.XXXXXX")
    guide steps "$top/man/users.md" "$1" "$steps" && cat "$steps/$2.sh"
}

deploy
on 10.0.0.1 "install -d -o 1234 -g 1234 -m 700 $home && toystore quota home/ann 10M 100" || die "cannot create the home"
! as_ann 'cat /etc/toystore/secret' || die "the user can read the secret"

as_ann "echo precious >$home/report.txt" || die "the user cannot write"
has_version() { as_ann "$(page_block "Get a file back" 01)" >"$work/versions"; }
wait_for 180 has_version || die "no automatic snapshot has the file"
as_ann "rm $home/report.txt"
! as_ann 'ls -a /mnt/toy' | grep toystore || fail "ls lists .toystore"
has_version || fail "the deleted file is not listed"
snapshot=$(sed -n '$s|.*/at/\([^/]*\)/.*|\1|p' "$work/versions")
as_ann "$(page_block "Get a file back" 02 | sed "s/TIME/$snapshot/")" || fail "the copy fails"
[ "$(as_ann "echo more >>$home/report.old.txt && cat $home/report.old.txt")" = $'precious\nmore' ] ||
    fail "the file is not back, or is not writable"

shows_quota() { as_ann "$(page_block "See your quota" 01)" | grep -E ' 10M .* 1% '; }
wait_for 60 shows_quota || fail "df does not show the quota"
as_ann "df -i $home" | grep -E ' 100 +1 +99 ' || fail "df -i does not show the limit of files"
as_ann "head -c 30M /dev/urandom >$home/large" 2>&1 | grep 'Disk quota exceeded' || fail "the quota has another message"
as_ann "rm $home/large"
wait_for 60 as_ann "echo again >$home/small" || fail "the space does not return"
