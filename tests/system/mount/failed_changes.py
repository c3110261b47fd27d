"""failed_changes.py MOUNT NODE: changes of cached, sparse files run into the quota of limited/."""
import contextlib
import errno
import mmap
import os
import subprocess
import sys

MOUNT, NODE = sys.argv[1:]
MIB = 1 << 20
SIZE = 24 * MIB


def open_cached(name):
    file = os.open(f"{MOUNT}/limited/{name}", os.O_RDWR)
    assert len(os.pread(file, SIZE, 0)) == SIZE
    return file


def exceeds_quota(call, *arguments):
    try:
        call(*arguments)
    except OSError as error:
        assert error.errno == errno.EDQUOT, error
        return True
    return False


def stored(name):
    return subprocess.run(["toystore", "--node", NODE, "get", f"limited/{name}"], capture_output=True,
                          check=True).stdout


def close_and_compare(file, name):
    with contextlib.suppress(OSError):  # it may repeat the error
        os.close(file)
    with open(f"{MOUNT}/limited/{name}", "rb") as again:
        assert again.read() == stored(name), f"{name}: the mount does not read what was stored"


source, target = os.open(f"{MOUNT}/source", os.O_RDONLY), open_cached("copied")
copied = 0
with contextlib.suppress(OSError):
    while copied < SIZE:  # a slow copy returns early
        copied += os.copy_file_range(source, target, SIZE - copied, copied, copied)
assert copied < SIZE, "the copy did not fail"
seen = os.pread(target, SIZE, 0)
os.fsync(target)
assert seen == stored("copied"), "the descriptor reads old pages after a failed copy"
assert seen[:2 * MIB] == os.pread(source, 2 * MIB, 0), "the copy made no progress"
close_and_compare(target, "copied")

target = open_cached("written")
for offset, size in (8 * MIB, 65536), (9 * MIB + 100, 20000), (10 * MIB + 7, 5):
    assert exceeds_quota(os.pwrite, target, b"x" * size, offset)
assert os.pread(target, 65536, 8 * MIB) == bytes(65536), "the bytes of a refused write can be read"
os.posix_fadvise(target, 12 * MIB, MIB, os.POSIX_FADV_DONTNEED)
assert exceeds_quota(os.pwrite, target, b"x", 12 * MIB + 1)  # the kernel keeps this page locked
close_and_compare(target, "written")

target = open_cached("mapped")
with mmap.mmap(target, SIZE) as mapping:
    mapping[8 * MIB:9 * MIB] = b"y" * MIB
    assert exceeds_quota(mapping.flush)
close_and_compare(target, "mapped")
