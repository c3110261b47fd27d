#!/usr/bin/env bash
# A nearly full disk and a second, empty one. Snapshots stay while the second is absent, and while
# they keep only a clone of a live file on the first. A drain onto the full disk is refused, and a
# disk whose option is dropped stays readable.
# shellcheck source=tests/system/history/common.sh
. "$(dirname "$0")/common.sh"
old=$work/old new=$work/new

plug() { mount --bind "$work/platter" "$new" || die "cannot mount the disk"; }
start() {
    start_node 1 --partitions 16 "$@"
    wait_for 60 settled 1 1 || die "the node does not come up"
}
status_says() { toystore status 2>&1 | grep "$1"; }
is_in_snapshot() { toystore history "$1" | grep -q bytes; }
newest() { toystore history --json | grep -oP '"us": *\K[0-9]+' | sort -n | tail -n 1; }
is_newer_than() { [ "$(newest)" -gt "$1" ]; }
# The node decides within 4 s of a shortage, and these short minutes take longer.
nothing_expires() {
    for _ in 1 2 3; do wait_for 60 is_newer_than "$(newest)" || die "$1: no snapshot is taken"; done
    ! status_says "expired early" || die "$1: snapshots have expired"
}

mkdir "$old" "$new" "$work/platter"
mount -t tmpfs -o size=64m tmpfs "$old" || die "no tmpfs"
mount -t tmpfs -o size=256m tmpfs "$work/platter" || die "no tmpfs"
start --disk "$old"
"$SHORT_MINUTES" "$(host 1)" 2 || die "the minutes cannot be shortened"
head -c 20M /dev/urandom >"$work/file"
toystore put file <"$work/file"
start_mount m --seed "$(host 1)"
cp "$work/m/file" "$work/m/clone" || die "cp: status $?"
umount "$work/m"
wait_for 60 is_in_snapshot clone || die "no snapshot has the clone"
toystore rm clone
fallocate -l 38M "$old/other"
nothing_expires "with a deleted clone"

stop_node 1
plug
start --disk "$old" --disk "$new"
head -c 20M /dev/urandom >"$work/report"
toystore put report <"$work/report"
says 1 "snapshots would expire early" disks drain n1 "$new"
wait_for 60 is_in_snapshot report || die "no snapshot has the report"
toystore rm file
stop_node 1
umount "$new"
start --disk "$old" --disk "$new"
head -c 1M /dev/urandom | toystore put small || fail "a write fails although there is space"
toystore rm report || fail "a deletion fails"
nothing_expires "with an absent disk"
plug
wait_for 60 grep -q "disk $new is back" "$work/n1.log" || die "the disk does not come back"
toystore undelete report || fail "undelete: status $?"

# Without the second disk for good, the first is short, and the deleted file is worth an expiry.
stop_node 1
start --disk "$old"
toystore get report | cmp -s - "$work/report" || fail "dropping a --disk option makes a file unreadable"
wait_for 90 status_says "expired early" || fail "snapshots do not yield to a short disk"
