#!/usr/bin/env bash
# Subvolumes of one Btrfs have different device numbers, but share their space, which counts once. Deleted
# chunks give their space back.
# shellcheck source=/dev/null
. "$(dirname "$0")/../lib.sh"
# shellcheck source=/dev/null
. "$(dirname "$0")/devices.sh"
: "${work:?}"

top=$work/btrfs
mkdir "$top"
truncate -s 512M "$work/image"
command -v mkfs.btrfs >/dev/null || skip "btrfs-progs is not installed"
mkfs.btrfs -q "$work/image" || die "mkfs.btrfs: status $?"
mount -o loop "$work/image" "$top" || skip "cannot mount a Btrfs on a loop device"
for name in data a b; do btrfs -q subvolume create "$top/$name" || die "no subvolume"; done
start_node 1 --data "$top/data" --disk "$top/a" --disk "$top/b" --partitions 16
wait_for 30 ts 1 status || die "the node does not come up"
head -c 1M /dev/urandom | ts 1 put file || die "cannot write"
wait_for 10 reports 1 'len(disk) == 3 and {one["file_system"] for one in disk.values()} == {disk["a"]["path"]} and
    all(one["state"] == "ok" for one in disk.values()) and 0 < node["disk_bytes"] < 512 << 20' ||
    fail "the subvolumes count separately"

# Btrfs frees an extent only when all of it is punched, so neighbouring chunks must not share one.
keep_no_snapshots "$(host 1)"
head -c 16M /dev/urandom | split --bytes 512K --numeric-suffixes - "$work/part"
for number in {00..31}; do ts 1 put "part$number" <"$work/part$number" || die "cannot write"; done
data_kib() { sync -f "$top" && btrfs filesystem df --kbytes "$top" | sed -n 's/^Data.*used=\([0-9]*\).*/\1/p'; }
full_kib=$(data_kib)
for number in {00..31}; do [[ $number == ?0 ]] || ts 1 rm "part$number" || die "cannot delete"; done
has_freed() { ((full_kib - $(data_kib) > 12 * 1024)); }
wait_for 60 has_freed || fail "deleting 14 MiB frees $((full_kib - $(data_kib))) KiB"
