"""calls.py DIRECTORY: hard links, files without a name, holes and extended attributes, as every
file system of Linux has them."""
import ctypes
import errno
import os
import sys

os.chdir(sys.argv[1])
libc = ctypes.CDLL(None, use_errno=True)
libc.fallocate.argtypes = [ctypes.c_int, ctypes.c_int, ctypes.c_long, ctypes.c_long]
KEEP_SIZE, PUNCH_HOLE, ZERO_RANGE = 1, 2, 16
MIB = 1 << 20
failures = 0


def check(what, got, wanted=True):
    global failures
    if got != wanted:
        failures += 1
        print(f"{what}: {got!r:.80}, not {wanted!r:.80}")


def error_of(call, *args):
    try:
        return f"no error, {call(*args)}"
    except OSError as error:
        return errno.errorcode[error.errno]


def put(path, content):
    with open(path, "wb") as file:
        file.write(content)


def get(path):
    with open(path, "rb") as file:
        return file.read()


def links():
    put("one", b"content")
    os.link("one", "two")
    check("names", os.stat("one").st_nlink, 2)
    check("same file", os.path.samefile("one", "two"))
    check("a name that is there", error_of(os.link, "one", "two"), "EEXIST")
    put("two", b"changed")
    check("read by the other name", get("one"), b"changed")
    os.unlink("one")
    check("what is left", (get("two"), os.stat("two").st_nlink), (b"changed", 1))


def numbers():
    """Programs keep them in signed integers, and take two names with one number for one file."""
    os.mkdir("numbered")
    for i in range(20):
        os.mkdir(f"numbered/{i}")
        put(f"numbered/file {i}", b"")
    for directory in (".", "numbered", ".toystore"):
        listed = {entry.name: entry.inode() for entry in os.scandir(directory)}
        found = {name: os.lstat(f"{directory}/{name}").st_ino for name in listed}
        check(f"{directory}: as they are listed", listed, found)
        check(f"{directory}: each its own", len(set(found.values())), len(found))
        check(f"{directory}: below 2^63", [name for name, number in found.items() if not 1 < number < 1 << 63], [])


def files_without_a_name():
    before = sorted(os.listdir())
    fd = os.open(".", os.O_TMPFILE | os.O_RDWR, 0o640)
    os.write(fd, b"x" * 100000)
    check("size and names", (os.fstat(fd).st_size, os.fstat(fd).st_nlink), (100000, 0))
    check("it is in no directory", sorted(os.listdir()), before)
    os.link(f"/proc/self/fd/{fd}", "named", src_dir_fd=fd)  # any: it is what makes link follow
    os.close(fd)
    check("it got a name", (get("named"), os.stat("named").st_nlink), (b"x" * 100000, 1))


def holes():
    """Where a file system says data, there may be zeros; where it says a hole, there are."""
    put("sparse", b"")
    fd = os.open("sparse", os.O_RDWR)
    os.pwrite(fd, b"data", 2 * MIB)
    os.ftruncate(fd, 4 * MIB)
    os.fsync(fd)
    data, hole = os.lseek(fd, 0, os.SEEK_DATA), os.lseek(fd, 2 * MIB, os.SEEK_HOLE)
    check("the data is found", data <= 2 * MIB)
    check("a hole is behind it", 2 * MIB + 4 <= hole <= 4 * MIB)
    check("no data beyond the end", error_of(os.lseek, fd, 4 * MIB, os.SEEK_DATA), "ENXIO")
    os.close(fd)


def allocations():
    put("allocated", b"x" * 10000)
    fd = os.open("allocated", os.O_RDWR)
    check("beyond the end", libc.fallocate(fd, 0, 5000, 15000), 0)
    check("it grows", get("allocated"), b"x" * 10000 + bytes(10000))
    check("with its size kept", libc.fallocate(fd, KEEP_SIZE, 0, 50000), 0)
    check("a hole", libc.fallocate(fd, PUNCH_HOLE | KEEP_SIZE, 1000, 2000), 0)
    check("zeros", libc.fallocate(fd, ZERO_RANGE, 5000, 1000), 0)
    wanted = b"x" * 1000 + bytes(2000) + b"x" * 2000 + bytes(1000) + b"x" * 4000 + bytes(10000)
    check("the bytes", get("allocated"), wanted)
    os.close(fd)


def attributes():
    put("file", b"")
    os.setxattr("file", "user.a", b"value", os.XATTR_CREATE)
    os.setxattr("file", "user.empty", b"")
    check("a value", (os.getxattr("file", "user.a"), os.getxattr("file", "user.empty")), (b"value", b""))
    check("names", sorted(os.listxattr("file")), ["user.a", "user.empty"])
    check("twice", error_of(os.setxattr, "file", "user.a", b"", os.XATTR_CREATE), "EEXIST")
    check("in place of none", error_of(os.setxattr, "file", "user.b", b"", os.XATTR_REPLACE), "ENODATA")
    room = ctypes.create_string_buffer(5)
    check("how long", libc.getxattr(b"file", b"user.a", None, 0), 5)
    check("room for all", (libc.getxattr(b"file", b"user.a", room, 5), room.raw), (5, b"value"))
    check("too little room", (libc.getxattr(b"file", b"user.a", room, 4), ctypes.get_errno()), (-1, errno.ERANGE))
    check("names, how long", libc.listxattr(b"file", None, 0), len("user.a user.empty "))
    check("names, no room", (libc.listxattr(b"file", room, 5), ctypes.get_errno()), (-1, errno.ERANGE))
    os.removexattr("file", "user.a")
    check("removed", error_of(os.getxattr, "file", "user.a"), "ENODATA")
    check("removed again", error_of(os.removexattr, "file", "user.a"), "ENODATA")


for part in (links, numbers, files_without_a_name, holes, allocations, attributes):
    try:
        part()
    except OSError as error:
        check(part.__name__, str(error), "no error")
sys.exit(1 if failures else 0)
