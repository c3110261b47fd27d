"""rollback_extents.py MOUNT OTHER BIN PROGRAMS...: changes open files that have extent pages, and hands MOUNT over to
each of the PROGRAMS in turn, twice, by installing it in BIN. OTHER is another mount of the same store."""
import ctypes
import os
import random
import subprocess
import sys
import tempfile

SIZE = 16 << 20
PUNCH_HOLE = 3
mount, other, installed, *releases = sys.argv[1:]
directory = tempfile.mkdtemp(dir=mount)
libc = ctypes.CDLL(None, use_errno=True)
draw = random.Random(1)


class File:
    def __init__(self, name: str) -> None:
        self.path = f"{directory}/{name}"
        self.fd = os.open(self.path, os.O_CREAT | os.O_RDWR)
        self.expected = bytearray(SIZE)
        self.change(3000)
        os.fsync(self.fd)

    def change(self, writes: int) -> None:
        end = SIZE - draw.randrange(1 << 18)
        os.ftruncate(self.fd, end)
        os.ftruncate(self.fd, SIZE)
        self.expected[end:] = bytes(SIZE - end)
        offset, size = draw.randrange(SIZE // 2), draw.randrange(1, 1 << 20)
        assert libc.fallocate(self.fd, PUNCH_HOLE, ctypes.c_int64(offset), ctypes.c_int64(size)) == 0
        self.expected[offset:offset + size] = bytes(size)
        for _ in range(writes):
            data = draw.randbytes(draw.randrange(1, 3000))
            offset = draw.randrange(SIZE - len(data))
            os.pwrite(self.fd, data, offset)
            self.expected[offset:offset + len(data)] = data

    def verify(self) -> None:
        os.posix_fadvise(self.fd, 0, 0, os.POSIX_FADV_DONTNEED)
        assert os.pread(self.fd, SIZE + 1, 0) == self.expected, self.path
        if os.fstat(self.fd).st_nlink > 0:
            os.fsync(self.fd)
            with open(other + self.path.removeprefix(mount), "rb") as file:
                assert file.read() == self.expected, file.name


files = [File("named"), File("unlinked")]
os.unlink(files[1].path)
for programs in releases * 2:
    for each in files:
        each.change(600)
        os.fsync(each.fd)
        each.change(20)
    os.unlink(f"{installed}/mount.toystore")
    os.symlink(f"{programs}/mount.toystore", f"{installed}/mount.toystore")
    subprocess.run([f"{installed}/mount.toystore", "none", mount, "-o", "remount,restart"], check=True)
    for each in files:
        each.verify()
