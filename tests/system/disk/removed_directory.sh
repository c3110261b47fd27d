#!/usr/bin/env bash
# A node whose data directory is deleted under it says so once, and does not flood its log.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"

start_cluster 3 --partitions 16
rm -r "$work/d2"
head -c 100K /dev/urandom >"$work/file"
write() { ts 1 put "$1" <"$work/file" || fail "put: status $?"; }
has_noticed() { write first && grep -q "the directory is gone: stop this node" "$work/n2.log"; }
wait_for 60 has_noticed || die "the log does not name the cause"
end=$((SECONDS + 8))
while [ $SECONDS -lt $end ]; do write "file$SECONDS"; done
count=$(grep -c "the store could not" "$work/n2.log")
[ "$count" -le 2 ] || fail "$count lines about failed writes"
! ts 1 status 2>&1 | grep "file DISK" || fail "status takes the data directory for a disk"
