#!/usr/bin/env bash
# Files in a mount whose nodes have little room, and then none.
. "$(dirname "$0")/../lib.sh"
mkdir "$work/d1"
mount -t tmpfs -o size=300m tmpfs "$work/d1" || die "no tmpfs"
start_cluster 1
keep_no_snapshots "$(host 1)"
start_mount m --seed "$(host 1)"

# fallocate is told at once; what df shows as free may be asked for.
free=$(df --output=avail -B1 "$work/m" | tail -n 1)
for how in "" --keep-size --zero-range; do
    said=$(fallocate $how -l "$((free * 2))" "$work/m/f" 2>&1) && fail "fallocate $how beyond the room"
    grep -q "No space" <<<"$said" || fail "fallocate $how: $said"
done
[ "$(stat -c %s "$work/m/f")" = 0 ] || fail "a fallocate that fails makes the file longer"
fallocate -l "$((free / 2))" "$work/m/f" || fail "fallocate of half of the room"
[ "$(stat -c %s "$work/m/f")" = "$((free / 2))" ] || fail "the size of what was allocated"
rm "$work/m/f"

# What a program was told of is the write that was refused, and no other.
room() { df --output=avail -B1M "$work/m" | tail -n 1; }
has_room() { [ "$(room)" -gt "$1" ]; }
fill_to() { # MIB FILE: leaves so much room
    # The previous file's chunks must be gone, or deleting them would make room later.
    wait_for 60 has_room "$((free / 1048576 - 20))" || fail "there is no room to begin with"
    fallocate -l "$(($(room) - $1))M" "$2"
}
for how in append pwrite; do
    fill_to 15 "$work/d1/$how"
    python3 "$(dirname "$0")/full_disk.py" "$work/m" "$work/d1/$how" || fail "$how: bytes are missing"
done

# A program that gives up leaves the file that it was to replace, and no memory is held for it.
echo "the old one" >"$work/m/kept"
fill_to 5 "$work/d1/.filler"
head -c 30M /dev/urandom >"$work/large"
cp "$work/large" "$work/m/kept" 2>"$work/said" && fail "a copy onto a full disk"
grep -q "No space" "$work/said" || fail "the copy says: $(cat "$work/said")"
[ "$(cat "$work/m/kept")" = "the old one" ] || fail "the old file is gone"
rm "$work/d1/.filler"
cp "$work/large" "$work/m/kept" || fail "a copy when there is room again"
cmp "$work/large" "$work/m/kept" || fail "the copy"
