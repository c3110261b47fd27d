#!/usr/bin/env bash
# A node loses a disk whose chunks would fill its other disk beyond 90 %. It pauses the refetch with
# a warning, and goes on when another node stops, because the chunks then have no spare copy.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/system/disk/bodies.sh
. "$(dirname "$0")/bodies.sh"

is_complete() { [ "$(contents "$1")" = "$(contents "$work/d2")" ]; }
has_paused() { ts 1 status 2>&1 | grep "n1 has paused fetching"; }

mkdir "$work/small"
mount -t tmpfs -o size=64m tmpfs "$work/small" || die "no tmpfs"
start_node 1 --disk "$work/large" --partitions 16
wait_for 20 settled 1 1 || die "node 1 does not come up"
start_node 2
start_node 3
for i in 1 2 3; do wait_for 60 settled "$i" 3 || die "node $i is not in the layout"; done
head -c 9M /dev/urandom | ts 2 put file || die "put: status $?"
for disk in large d3; do wait_for 60 is_complete "$work/$disk" || die "$disk lacks chunks"; done

stop_node 1
rm -r "$work/large"
fallocate -l 50M "$work/small/other"
start_node 1 --disk "$work/small/disk" --seed "$(host 2)"
wait_for 60 has_paused || die "the refetch does not pause: $(ts 1 status 2>&1)"
count=$(count_bodies "$work/small/disk")
[ "$count" -ge 4 ] && [ "$count" -le 6 ] || fail "$count chunks were fetched, and there is space for 6"

stop_node 3
wait_for 90 is_complete "$work/small/disk" || fail "chunks without a spare copy are not fetched"
