#!/usr/bin/env bash
# The only copies of a file's chunks are on absent disks. A node that leaves must keep its copies
# until the disks are back and the new replicas have the chunks.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/system/disk/bodies.sh
. "$(dirname "$0")/bodies.sh"

plug() { mount --bind "$work/platter$1" "$work/hdd$1" || die "cannot mount disk $1"; }
unplug() {
    umount -l "$work/hdd$1"
    wait_for 60 grep -q "disk $work/hdd$1 is absent" "$work/n$1.log" || die "disk $1 is not absent"
}
start_with_disk() { start_node "$1" --disk "$work/hdd$1" "${@:2}"; }
has_all_chunks() { [ "$(contents "$work/hdd$1" | uniq)" = "$chunks" ]; }

for i in 1 2 3 4; do
    mkdir "$work/platter$i" "$work/hdd$i"
    mount -t tmpfs -o size=256m tmpfs "$work/platter$i" || die "cannot create disk $i"
    plug "$i"
done
start_with_disk 1 --partitions 16
wait_for 20 settled 1 1 || die "node 1 does not come up"
start_with_disk 2
start_with_disk 3
for i in 1 2 3; do wait_for 60 settled "$i" 3 || die "node $i is not in the layout"; done

stop_node 3
head -c 4M /dev/urandom >"$work/file"
ts 1 put file <"$work/file" || die "put: status $?"
chunks=$(contents "$work/hdd1")
[ -n "$chunks" ] || die "the file has no chunks on the disk"
wait_for 60 has_all_chunks 2 || die "node 2 lacks chunks"
unplug 1
unplug 2

start_with_disk 3
start_with_disk 4
for i in 1 2 3 4; do wait_for 60 settled "$i" 4 || die "node $i is not in the layout of four"; done
ts 2 leave >"$work/leave" 2>&1 &
leave=$!
wait_for 60 settled 1 3 || die "node 2 stays in the layout"
has_left() { ! kill -0 "$leave" 2>/dev/null; }
! wait_for 5 has_left || die "node 2 has left without handing over its chunks: $(cat "$work/leave")"

plug 2
for i in 3 4; do wait_for 60 has_all_chunks "$i" || die "node $i lacks chunks"; done
plug 1
wait_for 90 has_left || die "node 2 does not leave once the disks are back"
wait "$leave" || fail "leave: status $?: $(cat "$work/leave")"
ts 3 get file | cmp -s - "$work/file" || fail "the file cannot be read"
