#!/usr/bin/env bash
# The only node loses power. A torn file is not settled while a disk is absent. A mirror and an
# incremental backup pass a torn version, and then get the empty file. Snapshots need not be on.
# shellcheck source=tests/system/disk/torn.sh
. "$(dirname "$0")/torn.sh"

plug() { mount --bind "$work/d1/platter" "$work/hdd" || die "cannot mount the disk"; }
start() {
    start_powered 1 --partitions 16 "$@"
    wait_for 60 settled 1 1 || die "the node is not well"
}
mirror() { ts 1 mirror d --state "$work/state" -- toystore --node "$(host 2)" receive d; }
backup() { ts 1 backup "$work/$1.tar" --index "$work/index"; }
write() { # NAME
    avoid_snapshot
    cp "$work/large" "$work/m/d/$1" || die "cp $1"
}

new_boot
start
toystored --data "$work/d2" --host "$(host 2)" --name far --probe-interval 200 >>"$work/far.log" 2>&1 &
pid_of[2]=$!
wait_for 60 settled 2 1 || die "the mirror's node is not well"
head -c 3M /dev/urandom >"$work/large"
start_mount m --seed "$(host 1)"
mkdir "$work/m/d"
echo text >"$work/m/d/small"
wait_for 60 mirror || die "the first mirror"
backup 1 || die "the first backup"

echo "a snapshot has the torn version"
write torn
sleep 600 3<"$work/m/d/torn" &
holder=$!
tear 1
start
mirror || fail "the mirror of the torn version: status $?"
backup 2 || fail "the backup of the torn version: status $?"
! ts 2 get d/torn || fail "the mirror has the torn file"
wait_for 30 ts 1 status || fail "status beside an open torn file: $(ts 1 status)"
! grep "restore it from a backup" "$work/n1.log" || fail "the file is reported as a loss"
kill "$holder"
wait_for 60 is_empty 1 d/torn || fail "the file is not emptied"
mirror || fail "the mirror of the empty file: status $?"
is_empty 2 d/torn || fail "the mirror lacks the empty file"
backup 3 || fail "the backup of the empty file: status $?"
tar -tf "$work/3.tar" d/torn || fail "the backup lacks the empty file"
dd if="$work/large" of="$work/m/d/torn" conv=fsync bs=1M status=none || fail "the file cannot be written"
mirror || fail "the mirror of the new contents: status $?"
ts 2 get d/torn | cmp - "$work/large" || fail "the mirror lacks the new contents"

echo "without snapshots"
for name in $(ts 1 history | grep -o 'mirror-[^ ,]*'); do ts 1 snapshot --release "$name"; done
keep_no_snapshots "$(host 1)"
write plain
tear 1
start
backup 4 || fail "the backup without snapshots: status $?"
is_empty 1 d/plain || fail "the file is not emptied"

echo "an absent disk"
mkdir "$work/d1/platter" "$work/hdd"
plug
stop_node 1
start --disk "$work/hdd"
head -c 40M /dev/urandom >"$work/large"
write on_disk
has_chunks() { find "$work/hdd" -type f -size +1M | grep -q .; }
has_chunks || die "the disk has no chunks"
kill_all 1
new_boot
umount "$work/hdd"
start --disk "$work/hdd"
! backup 5 || fail "a backup has left out a file that may be intact"
plug
is_intact() { ts 1 get d/on_disk | cmp -s - "$work/large"; }
wait_for 60 is_intact || fail "the file has not returned with its disk"
[ "$(reports_of on_disk)" = 0 ] || fail "an intact file is reported"
wait_for 60 ts 1 status || fail "status: $(ts 1 status)"
ts 1 losses || fail "a loss is recorded"
umount "$work/m"
