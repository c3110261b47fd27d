#!/usr/bin/env bash
# A mount whose kernel knows many files ends as well as one that knows few.
. "$(dirname "$0")/../lib.sh"
start_mount mount --data "$work/data" --host "$(host 1)"
(cd "$work/mount" && seq 11000 | xargs touch) || die "the files are not made"
umount "$work/mount" || die "it does not unmount"
wait "${pid_of[mount]}" || fail "it ends with $?"
unset "pid_of[mount]"
