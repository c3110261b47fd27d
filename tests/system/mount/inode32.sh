#!/usr/bin/env bash
# -o inode32: a program that was built for 32 bits reads directories and attributes, since all numbers fit.
. "$(dirname "$0")/../lib.sh"
start_cluster 1
start_mount m --seed "$(host 1)" -o inode32
mkdir "$work/m/many" && (cd "$work/m/many" && touch $(seq 3000)) || fail "3000 files"

cat >"$work/numbers.py" <<'END'
import ctypes, os, struct, sys
libc = ctypes.CDLL(None, use_errno=True)
def entries(path):
    """What the system call gives: number, place behind the entry, name."""
    directory = os.open(path, os.O_RDONLY)
    buffer, found = ctypes.create_string_buffer(4096), []
    while (size := libc.getdents64(directory, buffer, 4096)) > 0:
        at = 0
        while at < size:
            number, place, length = struct.unpack_from("=QqH", buffer, at)
            found.append((number, place, buffer.raw[at + 19:at + length].split(b"\0")[0].decode()))
            at += length
    return directory, found
directory, found = entries(sys.argv[1])
names = [name for _, _, name in found]
assert len(names) == 3002 and len(set(names)) == 3002, len(names)
assert all(0 < number < 2**32 and place < 2**31 for number, place, _ in found)
assert len({number for number, _, name in found if name != ".."}) == 3001
for number, _, name in found[::100]:
    if name not in (".", ".."):
        assert os.stat(f"{sys.argv[1]}/{name}").st_ino == number, name
# seekdir to the middle gives what came behind it
os.lseek(directory, found[1500][1], os.SEEK_SET)
buffer = ctypes.create_string_buffer(4096)
libc.getdents64(directory, buffer, 4096)
assert buffer.raw[19:].split(b"\0")[0].decode() == found[1501][2]
END
python3 "$work/numbers.py" "$work/m/many" || fail "numbers of more than 32 bits, or entries that are missing"
python3 "$work/numbers.py" "$work/m/many" || fail "a second time"
exit 0
