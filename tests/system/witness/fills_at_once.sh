#!/usr/bin/env bash
# A server is down, and another program fills the witness just before a write, and gossip has not reported that yet.
# The write works or fails with ENOSPC, but it never times out.
# shellcheck source=tests/system/witness/common.sh
. "$(dirname "$0")/common.sh"

mkdir "$work/d3"
mount -t tmpfs -o size=160m tmpfs "$work/d3" || die "no tmpfs"
has_ended() { ! kill -0 "$1" 2>/dev/null; }
is_not_full() { ! status_says 1 "witness n3 is full"; }

start_two_and_a_witness -o timeout=3600 # a write that waits for its timeout outlasts the test
kill_node 2
await_status 1 "n2 does not answer"
for left_kib in 512 0; do
    for size_kib in 30 0 200; do
        name=file.$left_kib.$size_kib
        wait_for 30 write_file "$name" 1 || die "writes do not resume"
        sleep 0.5 # the measurement for that write expires
        fallocate -l "$(($(df -k --output=avail "$work/d3" | tail -n 1) - left_kib))K" "$work/d3/filler"
        write_file "$name" "$size_kib" 2>"$work/said" &
        writer=$!
        wait_for 60 has_ended $writer || die "$name: the write waits for its timeout"
        wait $writer || grep -q "No space left" "$work/said" || fail "$name: $(cat "$work/said")"
        rm "$work/d3/filler"
        wait_for 60 is_not_full || die "the witness stays full"
    done
done
umount "$m"
