#!/usr/bin/env bash
# history --forget removes old versions from every snapshot and every disk, under all their names.
# shellcheck source=tests/system/history/common.sh
. "$(dirname "$0")/common.sh"
start_cluster 3
start_mount mount --seed "$(host 1)"
top=$work/mount

# Some text for grep, then random bytes, so that the file is stored uncompressed.
make_secret() { # NAME BYTES
    { head -c 30 /dev/urandom | base64 -w 0 && head -c "$2" /dev/urandom; } >"$work/$1"
    cp "$work/$1" "$top/$1" && sync "$top/$1"
}
on_disks() { grep -rlaF "$(head -c 40 "$work/$1")" "$work"/d[123]; }
for file in tiny:60 small:9000 large:2000000 other:60 absent:60 noted:60; do
    make_secret "${file%:*}" "${file#*:}"
done
ln -s other "$top/link"
says 0 "" snapshot first
says 1 "its target is not erased" history --forget link
for name in tiny small large; do
    mv "$top/$name" "$top/$name.moved"
done
says 0 "" snapshot second
rm "$top"/*.moved "$top/other" "$top/absent" "$top/noted" "$top/link"
says 0 "its target is not erased" history --forget link

for name in tiny small large; do
    on_disks $name >/dev/null || die "$name cannot be found on the disks even before --forget"
    says 0 "erased from all snapshots and disks" history --forget $name.moved
    ! toystore get --at first $name >/dev/null || fail "$name is readable under its first name"
    ! toystore get --at second $name.moved >/dev/null || fail "$name is readable"
    ! on_disks $name || fail "$name is still on a disk"
done
toystore get --at first other | cmp - "$work/other" || fail "another file was forgotten"
says 1 "no snapshot has a file at this path" history --forget never
says 0 "not searched: large files at this path that no snapshot lists" history --forget noted

make_secret open 2000000
says 0 "" snapshot third
exec 3<"$top/open"
rm "$top/open"
says 1 "a mount still has it open" history --forget open
exec 3<&-

kill_node 3
says 1 "remain on the disk of n3" history --forget absent
start_node 3
is_erased() { ! on_disks absent; }
wait_for 90 is_erased || fail "a node that was down does not erase the file"

for name in first second third; do says 0 "" snapshot --release $name; done
says 0 "" config history off
says 1 "the databases were compacted" history --forget other
! on_disks other || fail "with history off, a deleted file stays on a disk"
