"""bodies.py DIRECTORY...: prints one line for each body in the pack files of these disks or data
directories, in order: its file, the offset of its content, its size, the hash of its content and
its key. It follows node/io/disks/pack_format.h, but verifies no checksum."""
import glob
import hashlib
import struct
import sys

BLOCK, HEADER = 4096, struct.Struct('>4sHHIQQ')


def bodies(path):
    try:
        with open(path, 'rb') as file:
            data = file.read()
    except FileNotFoundError:  # an empty pack has just been unlinked
        return
    at = 0
    while at + HEADER.size <= len(data):
        magic, _, key_size, size, _, _ = HEADER.unpack_from(data, at)
        start = at + HEADER.size + key_size
        if magic != b'TSBY' or start + size > len(data):
            at += BLOCK
            continue
        yield start, size, hashlib.sha1(data[start:start + size]).hexdigest(), data[at + HEADER.size:start].decode()
        at = -(-(start + size) // BLOCK) * BLOCK


for directory in sys.argv[1:]:
    for pack in sorted(glob.glob(glob.escape(directory) + '/packs/*')):
        for body in bodies(pack):
            print(pack, *body)
