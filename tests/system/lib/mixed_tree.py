"""A tree like that of a file server, for tests and benchmarks of imports.

mixed_tree.py make DIRECTORY FILES   create it, always the same, and print the bytes of its data
mixed_tree.py holes DIRECTORY        print the data ranges of each file that has a hole

Sizes are log-normal, with a median of 3 KB and a mean of 20 KB, and half of each file compresses. Of 100 names, one
is a hard link to a file anywhere in the tree, one is a symbolic link, two are empty, two have an extended attribute
and one has an ACL. One file in 500 is sparse. Some directories have default ACLs, and some names begin with a dot.
In a user namespace with only one user, root owns everything."""
import errno
import math
import os
import random
import struct
import sys

MEDIAN_BYTES, SIGMA, BYTES_MAX = 3000, 1.96, 64 << 20
FILES_PER_DIRECTORY, DEPTH_MAX, SPARSE_EVERY = 16, 8, 500
PIECE_BYTES, HOLE_BYTES = 64 << 10, 4 << 20
FIRST_SECOND, SECONDS = 1_400_000_000, 300_000_000
PREFIXES = [""] * 180 + ["."] * 15 + ["-", "a b", "[*]", "\\", "a\n"]


def usable_ids():
    with open("/proc/self/uid_map") as ranges:
        return [0, 1000, 1001, 1002] if int(ranges.readline().split()[2]) > 1002 else [0]


def acl_naming(user):
    """Returns u::rwx,u:USER:r-x,g::r--,m::r-x,o::--- in the kernel's format."""
    entries = [(0x01, 7, -1), (0x02, 5, user), (0x04, 4, -1), (0x10, 5, -1), (0x20, 0, -1)]
    return struct.pack("<I", 2) + b"".join(struct.pack("<HHi", *entry) for entry in entries)


class Maker:
    def __init__(self):
        self.chance, self.ids, self.data_bytes = random.Random(1), usable_ids(), 0

    def name(self, directory, stem):
        return os.path.join(directory, self.chance.choice(PREFIXES) + stem)

    def write(self, file, size):
        self.data_bytes += size
        file.write(self.chance.randbytes(size - size // 2) + (b"line of text\n" * (size // 26 + 1))[:size // 2])

    def set_owner_and_time(self, path):
        os.chown(path, self.chance.choice(self.ids), self.chance.choice(self.ids), follow_symlinks=False)
        time_ns = FIRST_SECOND * 10**9 + self.chance.randrange(SECONDS * 10**9)
        os.utime(path, ns=(time_ns, time_ns), follow_symlinks=False)

    def make_file(self, path, number):
        with open(path, "wb") as file:
            if number % SPARSE_EVERY == 7:
                for piece in range(3):
                    file.seek(piece * HOLE_BYTES)
                    self.write(file, PIECE_BYTES)
                file.truncate(3 * HOLE_BYTES)
            elif number % 50 != 3:
                self.write(file, min(BYTES_MAX, math.ceil(self.chance.lognormvariate(math.log(MEDIAN_BYTES), SIGMA))))
        self.set_owner_and_time(path)
        os.chmod(path, self.chance.choice([0o644] * 12 + [0o664, 0o600, 0o444, 0o755, 0o4755]))
        if number % 50 == 11:
            os.setxattr(path, "user.origin", b"file %d" % number)
        if number % 100 == 13:
            os.setxattr(path, "system.posix_acl_access", acl_naming(self.ids[-1]))

    def finish_directory(self, path, number):
        self.set_owner_and_time(path)
        os.chmod(path, self.chance.choice([0o755] * 5 + [0o750, 0o700, 0o2775]))
        if number % 50 == 0:
            os.setxattr(path, "user.origin", b"directory %d" % number)
            os.setxattr(path, "system.posix_acl_access", acl_naming(self.ids[-1]))
        if number % 50 == 5:
            os.setxattr(path, "system.posix_acl_default", acl_naming(self.ids[-1]))

    def make(self, top, count):
        os.makedirs(top)
        directories, parents, files, left = [top], [(top, 0)], [], 3
        for number in range(count):
            while left == 0:
                parent, depth = self.chance.choice(parents)
                directories.append(self.name(parent, f"directory-{len(directories)}"))
                os.mkdir(directories[-1])
                if depth + 1 < DEPTH_MAX:
                    parents.append((directories[-1], depth + 1))
                left = round(self.chance.expovariate(1 / FILES_PER_DIRECTORY))
            left -= 1
            path = self.name(directories[-1], f"file-{number}.dat")
            if number % 100 == 41:
                os.link(self.chance.choice(files), path)
            elif number % 100 == 43:
                os.symlink(os.path.relpath(self.chance.choice(files), directories[-1]), path)
                self.set_owner_and_time(path)
            else:
                self.make_file(path, number)
                files.append(path)
        for number, path in enumerate(directories):
            self.finish_directory(path, number)


def data_ranges(path):
    """Returns the ranges in whole pieces, because file systems and copying programs differ in their smallest hole."""
    ranges, end = [], 0
    with open(path, "rb", buffering=0) as file:
        try:
            while True:
                start = file.seek(end, os.SEEK_DATA)
                end = file.seek(start, os.SEEK_HOLE)
                first, last = start // PIECE_BYTES, (end - 1) // PIECE_BYTES
                if ranges and first <= ranges[-1][1] + 1:
                    first = ranges.pop()[0]
                ranges.append((first, last))
        except OSError as error:
            if error.errno != errno.ENXIO:
                raise
    return ranges


def print_holes(top):
    for where, directories, names in os.walk(top):
        directories.sort()
        for path in (os.path.join(where, name) for name in sorted(names)):
            size = os.lstat(path).st_size
            if size > PIECE_BYTES and (ranges := data_ranges(path)) != [(0, (size - 1) // PIECE_BYTES)]:
                print(repr(os.path.relpath(path, top)), ranges)


if sys.argv[1] == "make":
    maker = Maker()
    maker.make(sys.argv[2], int(sys.argv[3]))
    print(maker.data_bytes)
else:
    print_holes(sys.argv[2])
