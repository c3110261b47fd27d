#!/usr/bin/env bash
# A node is as full as the device that stops its writes first: the data directory, or its disks
# together. Each is listed, a shared file system counts once, and an unmeasured one is unknown.
# shellcheck source=/dev/null
. "$(dirname "$0")/../lib.sh"
# shellcheck source=/dev/null
. "$(dirname "$0")/devices.sh"
: "${work:?}"

for name in ssd shared c; do
    mkdir "$work/$name"
    mount -t tmpfs -o size=128m tmpfs "$work/$name" || die "no tmpfs"
done
# fill NAME PERCENT: of the 120 MiB that the data directory may use. A disk may use 126 MiB.
fill() {
    rm -f "$work/$1/.filler"
    [ "$2" = 0 ] || fallocate -l $((120 * 1024 * $2 / 100))K "$work/$1/.filler" || die "cannot fill $1"
}
data=$work/ssd/data
start_node 1 --data "$data" --disk "$work/shared/a" --disk "$work/shared/b" --disk "$work/c" \
    --http "$(host 1):8001" --partitions 16
wait_for 30 ts 1 status || die "the node does not come up"
head -c 1M /dev/urandom | ts 1 put file || die "cannot write"

echo "every device is listed, and a shared file system counts once"
wait_for 20 reports 1 '[one["role"] for one in disk.values()] == 3 * ["chunks"] + ["metadata"] and
    disk["a"]["file_system"] == disk["b"]["file_system"] != disk["c"]["file_system"] and
    node["disk_bytes"] == 2 * 126 << 20' || fail "the list of devices"
shows 0 "shared/b shares its file system with $work/shared/a" ts 1 disks || fail "no note"
start_mount m --seed "$(host 1)"
[ $(($(stat -f -c '%b * %S' "$work/m") >> 20)) = 252 ] || fail "df: $(df -m "$work/m")"

echo "the data directory fills"
fill ssd 81
reports 1 '81 <= node["full_percent"] == disk["data"]["full_percent"] < 85 and
    node["fullest"].endswith("/data") and not warnings' || fail "at 81 %"
shows 0 "^n1 +$data +120.0 MiB +8[1-4]% +metadata +ok " ts 1 disks || fail "the data directory's row"
shows 0 ' 8[1-4] % full, all is well' ts 1 status || fail "the summary at 81 %"
fill ssd 86
shows 0 "data directory $data of n1 is over 85 % full" ts 1 status || fail "no advice at 86 %"
shows 0 '^toystore_full_percent 8[6-9]$' metrics 1 || fail "the metric of fullness"
shows 0 "^toystore_store_disk_free_bytes\\{path=\"$data\"\\} 1[0-9]{7}$" metrics 1 ||
    fail "the metric of the data directory"
warning_raised 1 disk_filling
fill ssd 95
warning_raised 1 disk_nearly_full
shows 1 "data directory $data of n1 is over 90 % full.*delete small files" ts 1 status ||
    fail "no warning at 95 %"
fill ssd 101
shows 1 "disk of n1 is full .*the data directory $data" ts 1 status || fail "the full device is not named"
warning_raised 1 disk_full
fill ssd 0
warning_ended 1 disk_full
warning_ended 1 disk_nearly_full
warning_ended 1 disk_filling

echo "one full disk stops no write, and all of them do"
fill c 102
wait_for 20 reports 1 'disk["c"]["full_percent"] > 95 and 45 < node["full_percent"] < 55 and not warnings' ||
    fail "with one full disk"
fill shared 96
wait_for 20 shows 1 'all disks for chunks of n1 is over 90 % full.*add a disk' ts 1 status ||
    fail "no warning about full disks"
fill shared 0
fill c 0
wait_for 20 ts 1 status || fail "the warning stays"

echo "a data directory that cannot be measured"
mv "$data" "$work/ssd/moved"
reports 1 'disk["data"]["state"] == "unknown" and disk["data"]["full_percent"] is None and
    "full_percent" not in node' || fail "it is not unknown"
shows 1 "n1 does not know the state of its data directory $data" ts 1 status || fail "no warning"
shows 0 "^n1 +$data +- +- +metadata +unknown " ts 1 disks || fail "its row"
warning_raised 1 disk_unmeasured
mv "$work/ssd/moved" "$data"
warning_ended 1 disk_unmeasured
wait_for 60 ts 1 status || fail "the warning stays"
