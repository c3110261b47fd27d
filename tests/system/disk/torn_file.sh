#!/usr/bin/env bash
# A power cut of all nodes tears new files before any fsync. They become empty, each is reported
# once, and backups, mirrors, checks and status succeed without an acknowledgement. A file that was
# fsynced, or is in a snapshot, remains a loss.
# shellcheck source=tests/system/disk/torn.sh
. "$(dirname "$0")/torn.sh"
skip_final_check "it destroys fsynced data"

start_all() {
    local i
    for i in 1 2 3; do start_powered "$i" --partitions 16; done
    for i in 1 2 3; do wait_for 60 settled "$i" 3 || die "node $i is not well"; done
}

new_boot
start_all
head -c 3M /dev/urandom >"$work/large"
start_mount m --seed "$(host 1)"
mkdir "$work/m/d"
dd if="$work/large" of="$work/m/d/synced" bs=1M conv=fsync status=none || die "dd"
ts 1 backup "$work/full.tar" --index "$work/index" || die "the first backup"

avoid_snapshot
cp "$work/large" "$work/m/d/plain"
cp -p "$work/large" "$work/m/d/changed"
chmod 600 "$work/m/d/changed"
ln "$work/m/d/changed" "$work/m/link"
umount "$work/m"
tear 1 2 3
start_all

ts 2 backup "$work/next.tar" --index "$work/index" || fail "the incremental backup: status $?"
ts 3 backup --live "$work/live.tar" || fail "the live backup: status $?"
tar -xOf "$work/live.tar" d/synced | cmp - "$work/large" || fail "the backup lacks the fsynced file"
for file in d/plain d/changed link; do is_empty 1 "$file" || fail "$file is not empty"; done
[ "$(reports_of d/plain)" = 1 ] || fail "$(reports_of d/plain) reports of d/plain"
ts 1 check || fail "check: status $?"
wait_for 60 ts 1 status || fail "status: $(ts 1 status)"
ts 1 losses || fail "a loss is recorded"
[ "$(ts 1 log | grep -c 'torn.*d/plain')" = 1 ] || fail "the log: $(ts 1 log)"

echo "a disk that loses fsynced data in a power cut"
start_mount m --seed "$(host 1)"
cp "$work/large" "$work/m/in_snapshot"
ts 1 snapshot before || die "snapshot"
cp "$work/large" "$work/m/synced_later"
sync "$work/m/synced_later" || die "fsync"
dd if="$work/large" of="$work/m/synced_at_once" bs=1M conv=fsync status=none || die "dd"
umount "$work/m"
kill_all 1 2 3
find "$work"/d?/packs -type f -size +1M -exec truncate -s 4096 {} +
new_boot
start_all
! ts 1 backup "$work/failed.tar" || fail "a backup has left out fsynced files"
! ts 1 check || fail "the check finds nothing"
for file in in_snapshot synced_later synced_at_once; do
    wait_for 30 lists_loss 1 "$file" || fail "$file is no loss"
    ! is_empty 1 "$file" || fail "$file was emptied"
done
