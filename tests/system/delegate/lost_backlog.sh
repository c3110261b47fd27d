#!/usr/bin/env bash
# A backlog that is lost at the unmount is reported with its paths. See lost_backlog.py.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
mkdir "$work/d1"
mount -t tmpfs -o size=400m tmpfs "$work/d1" || die "no tmpfs"
start_cluster 1
start_mount h --seed "$(host 1)" -o delegate,timeout=3
path=$(python3 -B "$(dirname "$0")/lost_backlog.py" "$work") || die "lost_backlog.py"

said=$(ts 1 backup "$work/backup.tar" 2>&1) && fail "a backup without the backlog succeeds"
grep -q "a disk is full" <<<"$said" || fail "the backup does not name the cause: $said"
umount "$work/h" || die "umount"
wait "${pid_of[h]}"
[ $? = 32 ] || fail "the mount does not exit with 32"
grep -q "error: data lost: $path: .*a disk was full" "$work/h.log" || fail "the log does not name $path"
XDG_STATE_HOME=$work/elsewhere lists_loss 1 "^    $path\$" || fail "a full disk does not record the loss"
rm "$work/d1/.filler"
ts 1 status >/dev/null && fail "all is well"
acknowledge_losses 1
wait_for 30 ts 1 status || fail "the warning stays after its acknowledgement"
