#!/usr/bin/env bash
# Subvolumes of one Btrfs have different device numbers, but share their space, which counts once.
# shellcheck source=/dev/null
. "$(dirname "$0")/../lib.sh"
# shellcheck source=/dev/null
. "$(dirname "$0")/devices.sh"
: "${work:?}"

top=$work/btrfs
mkdir "$top"
truncate -s 512M "$work/image"
if ! mkfs.btrfs -q "$work/image" || ! mount -o loop "$work/image" "$top"; then
    echo "this test needs btrfs-progs, a kernel with Btrfs, and the right to mount a loop device"
    exit 77
fi
for name in data a b; do btrfs -q subvolume create "$top/$name" || die "no subvolume"; done
start_node 1 --data "$top/data" --disk "$top/a" --disk "$top/b" --partitions 16
wait_for 30 ts 1 status || die "the node does not come up"
head -c 1M /dev/urandom | ts 1 put file || die "cannot write"
wait_for 10 reports 1 'len(disk) == 3 and {one["file_system"] for one in disk.values()} == {disk["a"]["path"]} and
    all(one["state"] == "ok" for one in disk.values()) and 0 < node["disk_bytes"] < 512 << 20' ||
    fail "the subvolumes count separately"
