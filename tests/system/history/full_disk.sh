#!/usr/bin/env bash
# When snapshots fill a disk, automatic ones expire with a warning, and status names the named ones.
# shellcheck source=tests/system/history/common.sh
. "$(dirname "$0")/common.sh"
mkdir "$work/d1"
mount -t tmpfs -o size=400m tmpfs "$work/d1" || die "no tmpfs"
start_cluster 1
"$SHORT_MINUTES" "$(host 1)" 2 || die "the minutes cannot be shortened"
status_says() { toystore status | grep "$1"; }
leave_free() { fallocate -l "$(($(df --output=avail -B1M "$work/d1" | tail -n 1) - $1))M" "$work/d1/filler"; }
is_in_snapshot() { toystore history "$1" | grep -q bytes; }

head -c $((100 << 20)) /dev/urandom | toystore put automatic
wait_for 60 is_in_snapshot automatic || die "no automatic snapshot has the file"
toystore rm automatic
leave_free 30
wait_for 60 status_says "expired early" || die "no snapshot expires on a full disk"
logs_expiry() { toystore log | grep -E "node n1 +expiry +expired [0-9]+ snapshots? early"; }
wait_for 30 logs_expiry || fail "toystore log lacks the early expiry"
# Expiry stops at 10 % free. A snapshot from the middle of a slow deletion may then keep some chunks.
has_space() { [ "$(df --output=avail -B1M "$work/d1" | tail -n 1)" -gt 40 ]; }
wait_for 60 has_space || fail "the space does not come back"
rm "$work/d1/filler"
stop_node 1
start_node 1
wait_for 30 status_says "expired early" || fail "the warning does not survive a restart"
warning_raised 1 snapshots_expired
says 0 "" history --acknowledge
! status_says "expired early" || fail "the warning stays after it was acknowledged"
warning_ended 1 snapshots_expired

head -c $((100 << 20)) /dev/urandom >"$work/named"
toystore put named <"$work/named"
says 0 "" snapshot precious
toystore rm named
leave_free 8
wait_for 60 status_says "named snapshots keep deleted data: precious" ||
    fail "status does not name the snapshot that keeps the disk full"
toystore get --at precious named | cmp - "$work/named" || fail "the named snapshot has changed"
says 0 "" snapshot --release precious
wait_for 60 has_space || fail "releasing the snapshot does not free its space"
