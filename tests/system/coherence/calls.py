"""The ways of reading and writing a file and its attributes, in a mount or in the local directory.

Each way makes only the system calls that it is named after. Python's open() and mmap.mmap() call fstat, and the latter
also duplicates the descriptor. An fstat refreshes the kernel's size and a close publishes, which hides faults."""
import contextlib
import ctypes
import errno
import functools
import mmap
import os
from collections.abc import Callable, Iterator
from dataclasses import dataclass

from steps import MAX_FILE_SIZE, XATTR

MAPPING_SIZE = MAX_FILE_SIZE + mmap.PAGESIZE
PIPE_SIZE = 65536
KEEP_SIZE, PUNCH_HOLE, ZERO_RANGE = 1, 2, 16  # FALLOC_FL_*
MS_SYNC = 4

libc = ctypes.CDLL(None, use_errno=True)
libc.mmap.restype = ctypes.c_ssize_t
libc.mmap.argtypes = [ctypes.c_void_p, ctypes.c_size_t, ctypes.c_int, ctypes.c_int, ctypes.c_int, ctypes.c_int64]
libc.munmap.argtypes = [ctypes.c_void_p, ctypes.c_size_t]
libc.msync.argtypes = [ctypes.c_void_p, ctypes.c_size_t, ctypes.c_int]
libc.fallocate.argtypes = [ctypes.c_int, ctypes.c_int, ctypes.c_int64, ctypes.c_int64]


def checked(result: int) -> int:
    if result == -1:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    return result


class Mapping:
    """Covers the largest file. Only system calls touch its pages, so a SIGBUS becomes a short copy."""

    def __init__(self, fd: int, flags: int, is_writable: bool) -> None:
        protection = mmap.PROT_READ | (mmap.PROT_WRITE if is_writable else 0)
        self.address = checked(libc.mmap(None, MAPPING_SIZE, protection, flags, fd, 0))
        self.pages = memoryview((ctypes.c_char * MAPPING_SIZE).from_address(self.address))

    def close(self) -> None:
        checked(libc.munmap(self.address, MAPPING_SIZE))

    def sync(self) -> None:
        checked(libc.msync(self.address, MAPPING_SIZE, MS_SYNC))

    def read(self, offset: int, length: int) -> bytes:
        pages = self.pages[offset:offset + length]
        with memory_file() as sink:
            count = repeat(length, lambda done: until_fault(lambda: os.write(sink, pages[done:])))
            return os.pread(sink, count, 0)

    def write(self, offset: int, data: bytes) -> int:
        pages = self.pages[offset:offset + len(data)]
        with memory_file(data) as source:
            return repeat(len(data), lambda done: until_fault(lambda: os.preadv(source, [pages[done:]], done)))


@dataclass
class Descriptor:
    fd: int
    directory: str  # for the other file of copy_file_range, which must be in the same file system
    mapping: Mapping | None = None
    is_open: bool = True

    def kept_mapping(self) -> Mapping:
        assert self.mapping
        return self.mapping

    def close(self) -> None:
        if self.mapping:
            self.mapping.close()
        if self.is_open:
            self.detach()

    def detach(self) -> None:
        """Closes the descriptor, but keeps the mapping."""
        self.is_open = False
        os.close(self.fd)


def until_fault(copy: Callable[[], int]) -> int:
    try:
        return copy()
    except OSError as error:
        if error.errno != errno.EFAULT:
            raise
        return 0


def repeat(length: int, transfer: Callable[[int], int]) -> int:
    """Calls transfer(bytes so far) until it returns 0 or `length` is reached. Returns the sum."""
    done = 0
    while done < length and (count := transfer(done)):
        done += count
    return done


@contextlib.contextmanager
def closing(fd: int) -> Iterator[int]:
    try:
        yield fd
    finally:
        os.close(fd)


@contextlib.contextmanager
def memory_file(data: bytes = b"") -> Iterator[int]:
    with closing(os.memfd_create("coherence")) as fd:
        os.pwrite(fd, data, 0)
        yield fd


def write_file(path: str, data: bytes) -> None:
    with closing(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o644)) as fd:
        repeat(len(data), lambda done: os.write(fd, data[done:]))


@contextlib.contextmanager
def scratch_file(directory: str, data: bytes) -> Iterator[int]:
    """Yields a file with published data, which copy_file_range can clone."""
    path = f"{directory}/scratch"
    write_file(path, data)
    try:
        with closing(os.open(path, os.O_RDWR)) as fd:
            yield fd
    finally:
        os.unlink(path)


def splice(source: int, source_offset: int, target: int, target_offset: int, length: int) -> int:
    reader, writer = os.pipe()
    with closing(reader), closing(writer):
        def transfer(done: int) -> int:
            count = os.splice(source, writer, min(length - done, PIPE_SIZE), offset_src=source_offset + done)
            start = target_offset + done
            return repeat(count, lambda sent: os.splice(reader, target, count - sent, offset_dst=start + sent))
        return repeat(length, transfer)


def copy_range(source: int, source_offset: int, target: int, target_offset: int, length: int) -> int:
    def transfer(done: int) -> int:
        return os.copy_file_range(source, target, length - done, source_offset + done, target_offset + done)
    return repeat(length, transfer)


def read_plain(file: Descriptor, offset: int, length: int) -> bytes:
    """Reads once, because a regular file returns fewer bytes only at its end."""
    os.lseek(file.fd, offset, os.SEEK_SET)
    return os.read(file.fd, length)


def read_mapped(flags: int, file: Descriptor, offset: int, length: int) -> bytes:
    with contextlib.closing(Mapping(file.fd, flags, is_writable=False)) as mapping:
        return mapping.read(offset, length)


def read_sendfile(file: Descriptor, offset: int, length: int) -> bytes:
    with memory_file() as sink:
        return os.pread(sink, repeat(length, lambda done: os.sendfile(sink, file.fd, offset + done, length - done)), 0)


def read_splice(file: Descriptor, offset: int, length: int) -> bytes:
    with memory_file() as sink:
        return os.pread(sink, splice(file.fd, offset, sink, 0, length), 0)


def read_copy(file: Descriptor, offset: int, length: int) -> bytes:
    with scratch_file(file.directory, b"") as sink:
        copy_range(file.fd, offset, sink, 0, length)
        return os.pread(sink, length, 0)


READS: dict[str, Callable[[Descriptor, int, int], bytes]] = {
    "read": read_plain,
    "pread": lambda file, offset, length: os.pread(file.fd, length, offset),
    "mmap": functools.partial(read_mapped, mmap.MAP_SHARED),
    "mmap_private": functools.partial(read_mapped, mmap.MAP_PRIVATE),
    "mapping": lambda file, offset, length: file.kept_mapping().read(offset, length),
    "sendfile": read_sendfile,
    "splice": read_splice,
    "copy_file_range": read_copy,
}
MAPPED_WAYS = ("mmap", "mmap_private", "mapping")


def write_at(whence: int, file: Descriptor, offset: int, data: bytes) -> int:
    os.lseek(file.fd, offset if whence == os.SEEK_SET else 0, whence)
    return os.write(file.fd, data)


def write_mapped(file: Descriptor, offset: int, data: bytes) -> int:
    with contextlib.closing(Mapping(file.fd, mmap.MAP_SHARED, is_writable=True)) as mapping:
        return mapping.write(offset, data)


def write_sendfile(file: Descriptor, offset: int, data: bytes) -> int:
    os.lseek(file.fd, offset, os.SEEK_SET)
    with memory_file(data) as source:
        return repeat(len(data), lambda done: os.sendfile(file.fd, source, done, len(data) - done))


def write_splice(file: Descriptor, offset: int, data: bytes) -> int:
    with memory_file(data) as source:
        return splice(source, 0, file.fd, offset, len(data))


def write_copy(file: Descriptor, offset: int, data: bytes) -> int:
    with scratch_file(file.directory, data) as source:
        return copy_range(source, 0, file.fd, offset, len(data))


def allocate(mode: int, file: Descriptor, offset: int, data: bytes) -> int:
    checked(libc.fallocate(file.fd, mode, offset, len(data)))
    return len(data)


# Each returns the number of bytes written. The ways of fallocate use only the length of the data.
WRITES: dict[str, Callable[[Descriptor, int, bytes], int]] = {
    "write": functools.partial(write_at, os.SEEK_SET),
    "seek_end": functools.partial(write_at, os.SEEK_END),
    "append": lambda file, offset, data: os.write(file.fd, data),
    "pwrite": lambda file, offset, data: os.pwrite(file.fd, data, offset),
    "mmap": write_mapped,
    "mapping": lambda file, offset, data: file.kept_mapping().write(offset, data),
    "sendfile": write_sendfile,
    "splice": write_splice,
    "copy_file_range": write_copy,
    "fallocate": functools.partial(allocate, 0),
    "punch": functools.partial(allocate, PUNCH_HOLE | KEEP_SIZE),
    "zero": functools.partial(allocate, ZERO_RANGE),
}


def seek_extents(fd: int, whence: int) -> list[int]:
    """Alternates SEEK_DATA and SEEK_HOLE from offset 0, starting with `whence`. Returns the offsets up to ENXIO."""
    offsets: list[int] = []
    while len(offsets) <= 2 or offsets[-1] > offsets[-3]:  # one of two seeks may stay where it is
        try:
            offsets.append(os.lseek(fd, offsets[-1] if offsets else 0, whence))
        except OSError as error:
            if error.errno != errno.ENXIO:
                raise
            break
        whence = os.SEEK_HOLE if whence == os.SEEK_DATA else os.SEEK_DATA
    return offsets


def read_xattr(target: int | str) -> bytes:
    try:
        return os.getxattr(target, XATTR)
    except OSError as error:
        if error.errno != errno.ENODATA:
            raise
        return b""


def set_attribute(target: int | str, way: str, value: int) -> None:
    if way == "truncate":
        os.truncate(target, value)
    elif way == "chmod":
        os.chmod(target, value)
    elif way == "chown":
        os.chown(target, value, value)
    elif way == "utimes":
        os.utime(target, ns=(value, value))
    else:
        os.setxattr(target, XATTR, b"%d" % value)


@functools.cache
def can_chown() -> bool:
    with open("/proc/self/uid_map", encoding="ascii") as ranges:
        return os.geteuid() == 0 and int(ranges.read().split()[2]) > 1000
