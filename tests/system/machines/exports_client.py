"""exports_client.py CHECK EXPORTED NATIVE: one check of an export, on its client.

EXPORTED and NATIVE are the same directory, through the export and in a toystore mount. A check that needs an event on
the server prints "ready", and continues at the end of its input."""
import collections
import errno
import fcntl
import os
import random
import struct
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

BLOCK_BYTES = 50000
FILE_SIZES = {"inline": 20000, "chunked": 3000000}
STABLE_NAMES = 20000
PATIENCE_S = 300
FLOCK = struct.Struct("hhqqi4x")


def wait_for_event():
    print("ready", flush=True)
    sys.stdin.read()


def wait_until(condition, what):
    deadline = time.monotonic() + PATIENCE_S
    while not condition():
        assert time.monotonic() < deadline, f"never came true: {what}"
        time.sleep(0.1)


def lock(file, kind, start, length, command=fcntl.F_OFD_SETLK):
    """Returns False after a conflict. These locks belong to the open file, so one process can be both rivals."""
    try:
        fcntl.fcntl(file, command, FLOCK.pack(kind, os.SEEK_SET, start, length, 0))
    except OSError as error:
        if error.errno not in (errno.EAGAIN, errno.EACCES):
            raise
        return False
    return True


def open_unbuffered(path, mode="r+b"):
    return open(path, mode, buffering=0)


def check_conflicts(holder_path, rival_path):
    with open_unbuffered(holder_path) as holder, open_unbuffered(rival_path) as rival:
        assert lock(holder, fcntl.F_WRLCK, 10, 10)
        assert not lock(rival, fcntl.F_WRLCK, 19, 1) and not lock(rival, fcntl.F_RDLCK, 10, 1)
        assert lock(rival, fcntl.F_WRLCK, 20, 10) and lock(rival, fcntl.F_UNLCK, 20, 10)
        assert lock(holder, fcntl.F_RDLCK, 40, 10) and not lock(rival, fcntl.F_WRLCK, 40, 10)
        assert lock(rival, fcntl.F_RDLCK, 40, 10) and lock(rival, fcntl.F_UNLCK, 40, 10)
        with ThreadPoolExecutor(1) as pool:
            waiter = pool.submit(lock, rival, fcntl.F_WRLCK, 10, 10, fcntl.F_OFD_SETLKW)
            time.sleep(1)
            assert not waiter.done(), f"a wait for a held lock returns {waiter.result()}"
            assert lock(holder, fcntl.F_UNLCK, 10, 10) and waiter.result()
        assert not lock(holder, fcntl.F_WRLCK, 10, 10)
        rival.close()
        wait_until(lambda: lock(holder, fcntl.F_WRLCK, 10, 10), "a close releases the lock")
        assert lock(holder, fcntl.F_UNLCK, 10, 10) and lock(holder, fcntl.F_UNLCK, 40, 10)


def locks(exported, native):
    """Locks conflict in both directions, and the next holder reads what the last one has written."""
    (native / "locked").write_bytes(b"0000")
    check_conflicts(exported / "locked", native / "locked")
    check_conflicts(native / "locked", exported / "locked")
    with open_unbuffered(exported / "locked") as here, open_unbuffered(native / "locked") as there:
        for count, file in enumerate([here, there] * 10):
            assert lock(file, fcntl.F_WRLCK, 0, 4, fcntl.F_OFD_SETLKW)
            assert (found := int(os.pread(file.fileno(), 4, 0))) == count, f"the counter is {found}, not {count}"
            os.pwrite(file.fileno(), b"%04d" % (count + 1), 0)
            assert lock(file, fcntl.F_UNLCK, 0, 4)


def create(path, flags, delay=0.0):
    """Returns False if the file exists."""
    time.sleep(delay)
    try:
        os.close(os.open(path, os.O_WRONLY | os.O_CREAT | flags))
    except FileExistsError:
        return False
    return True


def creates(exported, native):
    """Another mount creates the same name, at each moment of the export's create. Only O_EXCL has a loser."""
    rounds, began = 40, time.monotonic()
    create(exported / "timed", 0)
    duration = time.monotonic() - began
    with ThreadPoolExecutor() as pool:
        for number in range(rounds):
            for flags in 0, os.O_EXCL:
                name = f"{number}-{flags}"
                rival = pool.submit(create, native / name, os.O_EXCL, duration * number / rounds / 2)
                created, rival_created = create(exported / name, flags), rival.result()
                assert created != rival_created if flags else created, f"{name}: {created} beside {rival_created}"


def state_of(path):
    return path.exists() and (path.stat().st_size, path.read_bytes())


def names(exported, native):
    """The export shows each change of a name at once, and lists it once the directory's times are published."""
    def compare():
        for name in "first", "second":
            assert state_of(exported / name) == state_of(native / name), f"{name} is outdated"
        directory = os.open(native, os.O_RDONLY)
        os.fsync(directory)
        os.close(directory)
        time.sleep(0.05)  # toystore-semantics(7) gives the exporting mount's cached attributes that long
        assert sorted(os.listdir(exported)) == sorted(os.listdir(native)), "the listing is outdated"

    compare()
    for top in native, exported, native:
        (top / "first").write_bytes(b"new")
        compare()
        (native / "first").write_bytes(b"overwritten")
        compare()
        (top / "first").rename(top / "second")
        compare()
    (native / "second").unlink()
    compare()


def listing(exported, native):
    """Each name that stays is listed once, although both mounts create, rename and remove others meanwhile."""
    listed, changes = collections.Counter(), 0
    with os.scandir(exported) as entries:
        for index, entry in enumerate(entries):
            listed[entry.name] += 1
            if index % 500 == 0:
                top = (native, exported)[changes % 2]
                (top / f"new{changes}").write_bytes(b"x")
                (top / f"new{changes}").rename(top / f"renamed{changes}")
                if changes >= 3:
                    (top / f"renamed{changes - 3}").unlink()
                changes += 1
    wrong = {name: listed[name] for name in map("stable{}".format, range(STABLE_NAMES)) if listed[name] != 1}
    assert not wrong, f"{len(wrong)} names are not listed once, such as {wrong.popitem()}"
    for number in range(changes - 3, changes):
        (native / f"renamed{number}").unlink()


class OpenFiles:
    """A file that is half read and one that is half written, without an fsync."""

    def __init__(self, exported, native, name):
        self.data, self.written = random.randbytes(FILE_SIZES[name]), native / f"{name}.written"
        self.half = len(self.data) // 2
        (native / name).write_bytes(self.data)
        self.reader = open_unbuffered(exported / name, "rb")
        self.writer = open_unbuffered(exported / self.written.name, "wb")
        assert self.reader.read(self.half) == self.data[:self.half]
        assert self.writer.write(self.data[:self.half]) == self.half

    def finish(self):
        with self.reader, self.writer:
            os.posix_fadvise(self.reader.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
            assert self.reader.readall() == self.data[self.half:], f"{self.reader.name} has other bytes"
            self.writer.write(self.data[self.half:])
        assert self.written.read_bytes() == self.data, f"{self.written} has other bytes"


def write_until(stop, path, sync):
    """Returns the bytes that it has written."""
    data = bytearray()
    with open_unbuffered(path, "wb") as file:
        while not stop.wait(0.2):
            data += random.randbytes(BLOCK_BYTES)
            assert file.write(data[-BLOCK_BYTES:]) == BLOCK_BYTES
            sync(file.fileno())
    return data


def open_files(exported, native, sync=os.fsync):
    """Open files, a working directory, a lock and a busy writer all continue after the event."""
    os.chdir(exported)
    files = [OpenFiles(Path(), native, name) for name in FILE_SIZES]
    stop = threading.Event()
    with open_unbuffered("locked", "w+b") as holder, ThreadPoolExecutor(1) as pool:
        assert lock(holder, fcntl.F_WRLCK, 0, 10)
        writer = pool.submit(write_until, stop, "busy", sync)
        try:
            wait_until(lambda: writer.done() or ((native / "busy").exists() and (native / "busy").stat().st_size),
                       "the writer starts")
            wait_for_event()
            for pair in files:
                pair.finish()
        finally:
            stop.set()
        assert writer.result() == (native / "busy").read_bytes(), "the busy writer's file has other bytes"
        assert holder.write(b"held") == 4
        os.fsync(holder.fileno())
        with open_unbuffered(native / "locked") as rival:
            assert not lock(rival, fcntl.F_WRLCK, 0, 10), "the lock is lost"
            assert lock(holder, fcntl.F_UNLCK, 0, 10)
            wait_until(lambda: lock(rival, fcntl.F_WRLCK, 0, 10), "the lock is released")
    assert sorted(os.listdir()) == sorted(os.listdir(native))


def open_files_without_fsync(exported, native):
    open_files(exported, native, sync=lambda fd: None)


def full_disks(exported, native):
    """After the event, the store refuses data. A program that never calls fsync must get an error too."""
    for name in FILE_SIZES:
        (native / f"{name}.old").write_bytes(b"old")
    wait_for_event()
    for name, size in FILE_SIZES.items():
        for path in exported / f"{name}.old", exported / f"{name}.new":
            try:
                path.write_bytes(random.randbytes(size))
            except OSError as error:
                assert error.errno == errno.ENOSPC, f"{path}: {error}"
            else:
                raise AssertionError(f"{path} was written and closed without an error")


def snapshot_directory(exported, native):
    """A working directory in a snapshot continues after the event. Both arguments are in that snapshot.

    No file may be open meanwhile: it would keep all its ancestors in the server's cache.
    """
    os.chdir(exported / "a/b")
    wait_for_event()
    assert sorted(os.listdir()) == sorted(os.listdir(native / "a/b"))
    for name in "small", "../../top":
        assert Path(name).read_bytes() == (native / "a/b" / name).read_bytes()


def snapshot_file(exported, native):
    """An open file in a snapshot continues after the event. Both arguments are in that snapshot."""
    with open_unbuffered(exported / "a/b/large", "rb") as file:
        wait_for_event()
        assert file.readall() == (native / "a/b/large").read_bytes()


def is_refused(call, path):
    try:
        call(path)
    except OSError:
        return True
    return False


def confined(exported, native):
    """A guest reaches nothing outside `native`, whose sibling "staff" is readable by all."""
    outside = native.parent / "staff"
    (exported / "project").mkdir()
    (exported / "project/notes").write_bytes(b"notes")
    assert (native / "project/notes").stat().st_uid == native.stat().st_uid != 0
    (native / "link").symlink_to("../staff")
    assert (native / "link/salaries").read_bytes() == b"secret"
    for path in "link/salaries", "../staff/salaries", ".toystore/status":
        assert is_refused(Path.read_bytes, exported / path), f"a guest reads {path}"
    os.chdir(exported / "project")
    assert Path("notes").read_bytes() == b"notes"
    moved = (native / "project").rename(outside / native.name)
    (moved / "later").write_bytes(b"secret")
    for path in "notes", "later", "../salaries":
        assert is_refused(Path.read_bytes, Path(path)), f"a guest reads {path} in a directory that was moved out"
    assert is_refused(Path.touch, Path("new")) and not (moved / "new").exists()


CHECKS = (locks, creates, names, listing, open_files, open_files_without_fsync, full_disks, snapshot_directory,
          snapshot_file, confined)
{check.__name__: check for check in CHECKS}[sys.argv[1]](*map(Path, sys.argv[2:]))
