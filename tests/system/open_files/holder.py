"""Keeps files open, and checks on request that they still have their data.

    holder.py make PATH...          writes the files, whose contents follow from their names
    holder.py hold FIFOS PATH...    opens them, then serves the commands in FIFOS.in, and replies in FIFOS.out

The extension of a name selects how the file is used:

    .read     a descriptor for reading
    .map      a mapping, whose descriptor is closed
    .write    a descriptor for reading and writing
    .dirty    the same, with a write that is not yet published
    .copy     the source of copy_file_range

A name that contains "paged" has extent pages. Only one page of each file is read before the first `verify`, so the
data then comes from the store. The reply to a command has a line for each file that has failed."""
import ctypes
import errno
import mmap
import os
import random
import sys
from collections.abc import Callable
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.append(str(Path(__file__).resolve().parent.parent / "coherence"))
import calls  # noqa: E402

MIB = 1 << 20
SIZE = 3 * MIB
BLOCK = 4096


def contents(path: str) -> bytearray:
    name = os.path.basename(path)
    data = bytearray(random.Random(name).randbytes(SIZE))
    if "paged" in name:
        for at in range(0, SIZE, BLOCK):
            data[at:at + BLOCK // 2] = bytes(BLOCK // 2)
    return data


def make(path: str) -> None:
    data = contents(path)
    os.makedirs(os.path.dirname(path), exist_ok=True)
    with open(path, "wb", buffering=0) as file:
        if "paged" in os.path.basename(path):
            for at in range(BLOCK // 2, SIZE, BLOCK):
                os.pwrite(file.fileno(), data[at:at + BLOCK // 2], at)
        else:
            file.write(data)
        os.fsync(file.fileno())


def expect(what: str, got: object, wanted: object) -> None:
    if got != wanted:
        raise ValueError(f"wrong {what}" if isinstance(got, bytes) else f"{what} is {got}, not {wanted}")


class Reader:
    flags = os.O_RDONLY

    def __init__(self, path: str) -> None:
        self.path, self.data = path, contents(path)
        self.mount = next(str(parent) for parent in Path(path).parents if parent.is_mount())
        self.fd = os.open(path, self.flags)
        os.posix_fadvise(self.fd, 0, 0, os.POSIX_FADV_RANDOM)
        self.begin()

    def begin(self) -> None:
        """A read in the middle starts no prefetch."""
        expect("first page", os.pread(self.fd, BLOCK, MIB), self.data[MIB:MIB + BLOCK])

    def read(self) -> bytes:
        os.posix_fadvise(self.fd, 0, 0, os.POSIX_FADV_DONTNEED)
        pieces: list[bytes] = []
        while piece := os.pread(self.fd, MIB, sum(map(len, pieces))):
            pieces.append(piece)
        return b"".join(pieces)

    def verify(self) -> None:
        expect("size", os.fstat(self.fd).st_size, len(self.data))
        expect("data", self.read(), self.data)

    def changed(self) -> None:
        """Each MiB has its first data, or the letters x of a later version."""
        got = self.read()
        expect("size", len(got), SIZE)
        for at in range(0, SIZE, MIB):
            if got[at:at + MIB] != b"x" * MIB:
                expect("data", got[at:at + MIB], self.data[at:at + MIB])

    def unlinked(self) -> None:
        expect("link count", os.fstat(self.fd).st_nlink, 0)

    def stale(self) -> None:
        try:
            self.read()
        except OSError as error:
            expect("error", errno.errorcode[error.errno or 0], "ESTALE")
        else:
            raise ValueError("the file can still be read")


class Mapper(Reader):
    def begin(self) -> None:
        self.mapping = calls.Mapping(self.fd, mmap.MAP_PRIVATE, False)
        os.close(self.fd)
        calls.checked(calls.libc.madvise(ctypes.c_void_p(self.mapping.address), SIZE, mmap.MADV_RANDOM))
        expect("first page", self.mapping.read(MIB, BLOCK), self.data[MIB:MIB + BLOCK])
        calls.checked(calls.libc.madvise(ctypes.c_void_p(self.mapping.address), SIZE, mmap.MADV_NORMAL))

    def read(self) -> bytes:
        got = self.mapping.read(0, SIZE)
        expect("size before SIGBUS", len(got), SIZE)
        return got

    def verify(self) -> None:
        expect("data", self.read(), self.data)

    def unlinked(self) -> None:
        """A mapping has no attributes."""

    def stale(self) -> None:
        got = self.mapping.read(0, SIZE)
        expect("data", got, self.data[:len(got)])
        expect("SIGBUS", len(got) < SIZE, True)


class Writer(Reader):
    flags = os.O_RDWR

    def write(self, offset: int, size: int) -> None:
        piece = os.urandom(size)
        expect("bytes written", os.pwrite(self.fd, piece, offset), size)
        self.data[offset:offset + size] = piece

    def verify(self) -> None:
        """Writes before it reads, so that a partial page needs data from the store."""
        self.write(100, 1000)
        self.write(len(self.data), 2 * MIB)
        os.fsync(self.fd)
        super().verify()
        del self.data[-MIB - 1:]
        os.ftruncate(self.fd, len(self.data))
        os.fsync(self.fd)
        super().verify()


class DirtyWriter(Writer):
    def begin(self) -> None:
        self.write(MIB, MIB)


class Copier(Reader):
    def verify(self) -> None:
        """The copy may share chunks with its source."""
        target = f"{self.mount}/copy-of-{os.path.basename(self.path)}"
        with open(target, "wb", buffering=0) as file:
            done = 0
            while count := os.copy_file_range(self.fd, file.fileno(), SIZE, done, done):
                done += count
        expect("copy", Path(target).read_bytes(), self.data)
        os.unlink(target)


KINDS = {".read": Reader, ".map": Mapper, ".write": Writer, ".dirty": DirtyWriter, ".copy": Copier}


def attempt(path: str, action: Callable[[], None]) -> str:
    try:
        action()
    except (OSError, ValueError) as error:
        return f"{os.path.basename(path)}: {error}\n"
    return ""


def hold(fifos: str, paths: list[str]) -> None:
    files = [KINDS[Path(path).suffix](path) for path in paths]
    Path(f"{fifos}.out").write_text("")
    while (command := Path(f"{fifos}.in").read_text().strip()) != "close":
        Path(f"{fifos}.out").write_text("".join(attempt(file.path, getattr(file, command)) for file in files))
    for file in files:
        if not isinstance(file, Mapper):
            os.close(file.fd)


if __name__ == "__main__":
    if sys.argv[1] == "make":
        for argument in sys.argv[2:]:
            make(argument)
    else:
        hold(sys.argv[2], sys.argv[3:])
