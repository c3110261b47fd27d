#!/usr/bin/env bash
# disk_image_ext4.sh [ROUNDS]: an ext4 file system in an image takes synced files and discards, while one
# node after the other is killed. Then the mount is killed too. On another mount, the image passes
# fsck, and has every file whose fsync had returned.
args=("$@")
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
rounds=${args[0]:-3}
script=$(dirname "$0")/disk_image_ext4.py

# The kernel is tried with a local image, so that a fault of the mount cannot pass for a reason to skip.
mkdir "$work/guest"
mkfs.ext4 -q "$work/local-image" 8M >/dev/null || die "mkfs.ext4 fails"
mount -o loop "$work/local-image" "$work/guest" || skip "cannot mount an ext4 on a loop device"
umount "$work/guest"

start_cluster 3
start_mount writer --seed "$(host 1)"
truncate -s 1G "$work/writer/image" || die "no image"
mkfs.ext4 -q -b 4096 "$work/writer/image" || die "mkfs.ext4 fails"
mount -o loop,discard "$work/writer/image" "$work/guest" || die "the image cannot be mounted"

python3 "$script" write "$work/guest" >"$work/synced" 2>"$work/guest.log" &
pid_of[guest]=$!
has_synced() { [ "$(wc -l <"$work/synced")" -ge "$1" ]; }
syncs_more() {
    wait_for 120 has_synced $(($(wc -l <"$work/synced") + 150)) || die "the guest stops $1: $(cat "$work/guest.log")"
}

for ((round = 0; round < rounds; round++)); do
    node=$((round % 3 + 1))
    syncs_more "with all nodes"
    kill_node "$node"
    syncs_more "without node $node"
    start_node "$node" --seed "$(host $((node % 3 + 1)))"
    wait_for 60 settled "$node" 3 || die "node $node does not return"
done
syncs_more "at the end"

kill -9 "${pid_of[writer]}" "${pid_of[guest]}"
wait "${pid_of[writer]}" "${pid_of[guest]}" 2>/dev/null
unset "pid_of[writer]" "pid_of[guest]"
umount "$work/guest"
umount -l "$work/writer"

start_mount reader --seed "$(host 2)"
image=$work/reader/image
e2fsck -p -E journal_only "$image" || fail "the journal cannot be replayed"
e2fsck -fn "$image" || fail "the image does not pass fsck"
mount -o loop,ro "$image" "$work/guest" || die "the image cannot be mounted again"
python3 "$script" check "$work/guest" <"$work/synced" || fail "synced files are missing or wrong"
umount "$work/guest"
ts 1 get image | cmp - "$image" || fail "toystore get differs from the mount"
