#!/usr/bin/env bash
# A single node and its mount are killed as soon as an fsync has returned, and the data directory is restored from just
# before that write. The new chunks must be kept, so the disk must prove the rollback before the fsync returns.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/system/disk/bodies.sh
. "$(dirname "$0")/bodies.sh"

start() {
    LD_PRELOAD=$BUILD/tests/system/libfaults.so FAULTS_DIRECTORY=$work/hdd FAULTS_FILE=$work/fault \
        start_node 1 --disk "$work/hdd" --partitions 16
    wait_for 60 settled 1 1 || die "the node does not come up"
}
write() { # SIZE
    head -c "$1" /dev/urandom >"$work/content"
    dd if="$work/content" of="$work/m/file" bs=1M conv=fsync,notrunc status=none && touch "$work/synced.$1"
}

start
start_mount m --seed "$(host 1)"
write 100K || die "write"

# A single chunk is fsynced before its commit, and several are fsynced after theirs.
for size in 200K 3M; do
    kill -STOP "${pid_of[1]}"
    cp -a "$work/d1" "$work/image"
    kill -CONT "${pid_of[1]}"

    # The file SERIAL changes only after 2 s, unless the fsync returns without it.
    echo "hang 1 SERIAL" >"$work/fault"
    write "$size" &
    writer=$!
    wait_for 2 test -e "$work/synced.$size" >/dev/null || rm "$work/fault"
    wait "$writer" || die "write"
    kill_node 1
    kill_node m # a mount would tell the node about the rollback
    umount -l "$work/m"
    rm -f "$work/fault"
    count=$(count_bodies "$work/hdd")

    mv "$work/d1" "$work/current"
    mv "$work/image" "$work/d1"
    start
    warning_raised 1 unknown_chunks
    stop_node 1
    [ "$(count_bodies "$work/hdd")" = "$count" ] || fail "$size: chunks were freed"

    rm -r "$work/d1"
    mv "$work/current" "$work/d1"
    start
    start_mount m --seed "$(host 1)"
    cmp "$work/m/file" "$work/content" || die "$size: the file is lost"
    write 100K || die "write"
done

echo "hang 1 SERIAL" >"$work/fault"
write 3M || fail "an fsync fails while SERIAL cannot be written"
rm "$work/fault"
umount "$work/m"
