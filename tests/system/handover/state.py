"""state.py MOUNT OTHER WORK [snapshots]: holds all kinds of state in MOUNT, hands the mount over twice, and checks
the state after each time. OTHER is the same directory in another mount. The second handover pauses while OTHER
changes watched files."""
import ctypes
import fcntl
import mmap
import os
import select
import signal
import struct
import subprocess
import sys
import tempfile
import time

top, other_top, work = sys.argv[1:4]
libc = ctypes.CDLL(None, use_errno=True)
here = tempfile.mkdtemp(dir=top)
other = os.path.join(other_top, os.path.basename(here))
LARGE = os.urandom(2 << 20) + b"end"
IN_MODIFY, IN_MOVED_FROM, IN_MOVED_TO, IN_CREATE, IN_DELETE, IN_DELETE_SELF = 2, 0x40, 0x80, 0x100, 0x200, 0x400


def write(path, data):
    with open(path, "wb") as file:
        file.write(data)


def read(path):
    with open(path, "rb") as file:
        return file.read()


def until(what, holds):
    end = time.monotonic() + 60
    while not holds():
        assert time.monotonic() < end, what
        time.sleep(0.01)


def start_handover():
    return subprocess.Popen([os.environ["REAL"], "none", top, "-o", "remount,restart"], cwd="/")


def is_locked(path, how):
    """Tries a lock from another process."""
    code = f"import fcntl, sys; file = open(sys.argv[1], 'r+'); fcntl.{how}(file, fcntl.LOCK_EX | fcntl.LOCK_NB)"
    result = subprocess.run([sys.executable, "-S", "-c", code, path], capture_output=True, check=False, cwd="/")
    assert result.returncode == 0 or b"BlockingIOError" in result.stderr, result.stderr
    return result.returncode != 0


def waiter(path):
    process = subprocess.Popen(["flock", path, "true"], cwd="/")
    until("flock waits", lambda: b"request_wait" in read(f"/proc/{process.pid}/wchan") and
          len(os.listdir(f"/proc/{process.pid}/fd")) > 3)
    return process


def unlinked(name, data):
    write(name, data)
    file = os.open(name, os.O_RDWR)
    os.unlink(name)
    return file


def read_events(instance, seen):
    while select.select([instance], [], [], 0)[0]:
        data = os.read(instance, 65536)
        while data:
            _, mask, _, size = struct.unpack_from("iIII", data)
            if mask & 0xFFF:  # not IN_IGNORED
                seen.append((mask & 0xFFF, data[16:16 + size].rstrip(b"\0").decode()))
            data = data[16 + size:]
    return seen


os.chdir(here)
for directory in "bound", "many", "watched", "watched/subdirectory", "apart", "apart/alone":
    os.mkdir(directory)
for name in ["bound/file", "mapped", "flocked", "ranges", "theirs", "replaced"] + [
        "watched/" + name for name in ("removed", "renamed", "written", "untouched")]:
    write(name, b"x" * 4096)
write("watched/large", LARGE)
write("large", LARGE)
os.link("large", "link")
names = {f"{n}{'-' * 200}" for n in range(200)}
for name in names:
    write("many/" + name, b"")
numbers = {name: os.stat(name).st_ino for name in [".", "large", "link", "many", "mapped"]}
bound = tempfile.mkdtemp(dir=work)
subprocess.run(["mount", "--bind", "bound", bound], check=True)

small, large = unlinked("small-unlinked", b"small"), unlinked("large-unlinked", LARGE)
nameless = os.open(".", os.O_TMPFILE | os.O_RDWR)
os.write(nameless, LARGE)
old_version = os.open("replaced", os.O_RDONLY)
write(other + "/new", b"new")
os.rename(other + "/new", other + "/replaced")
mapping = mmap.mmap(os.open("mapped", os.O_RDWR), 4096)
listing = os.scandir("many")
listed = [next(listing).name]
flocked, ranges, theirs = (os.open(path, os.O_RDWR) for path in ("flocked", "ranges", other + "/theirs"))
fcntl.flock(flocked, fcntl.LOCK_EX)
fcntl.lockf(ranges, fcntl.LOCK_EX, 10, 20)
fcntl.flock(theirs, fcntl.LOCK_EX)
waiters = [waiter(here + "/flocked"), waiter(other + "/flocked"), waiter(here + "/theirs")]
interrupted = waiter(here + "/flocked")
events, inotify = [], libc.inotify_init()
for path in b"watched", b"apart/alone":
    assert libc.inotify_add_watch(inotify, path, 0x7C2) > 0
write(other + "/watched/first", b"")
until("the watch is found", lambda: (IN_CREATE, "first") in read_events(inotify, events))
if "snapshots" in sys.argv[4:]:
    subprocess.run(["toystore", "--node", "127.0.0.2:3001", "snapshot", "before"], check=True, cwd="/")
    snapshot = os.open(f"{top}/.toystore/at/before/{os.path.basename(here)}", os.O_RDONLY)
    snapshot_file = os.open("large", os.O_RDONLY, dir_fd=snapshot)
    numbers[snapshot_file] = os.stat(snapshot_file).st_ino
    report = os.open(top + "/.toystore/status", os.O_RDONLY)
os.mkdir("fresh")  # delegated, with -o delegate
unpublished = os.open("fresh/unpublished", os.O_CREAT | os.O_WRONLY | os.O_APPEND)


def prepare(turn):
    mapping[turn] = ord("M")
    os.write(unpublished, b"before ")


def check(turn):
    assert os.getcwd() == here
    assert read(bound + "/file") == b"x" * 4096
    for path, number in numbers.items():
        assert os.stat(path).st_ino == number, path
    for file, data in (small, b"small"), (large, LARGE), (nameless, LARGE), (old_version, b"x" * 4096):
        os.posix_fadvise(file, 0, 0, os.POSIX_FADV_DONTNEED)
        assert os.pread(file, 4 << 20, 0) == data
    assert os.fstat(large).st_nlink == 0 and os.stat("link").st_nlink == 2
    mapping.flush()
    assert read(other + "/mapped")[turn] == ord("M")
    os.write(unpublished, b"after ")
    os.fsync(unpublished)
    assert read(other + "/fresh/unpublished") == b"before after " * (turn + 1)
    for directory in here, other:
        assert is_locked(directory + "/flocked", "flock") and is_locked(directory + "/ranges", "lockf"), directory
    assert all(process.poll() is None for process in waiters), "a lock was granted twice"
    if "snapshots" in sys.argv[4:]:
        os.posix_fadvise(snapshot_file, 0, 0, os.POSIX_FADV_DONTNEED)
        assert os.pread(snapshot_file, 4 << 20, 0) == LARGE and "mapped" in os.listdir(snapshot)
        assert os.pread(report, 1, 0) == b"{"


prepare(0)
assert start_handover().wait() == 0
check(0)

# The new worker starts only when the other mount has made its changes, unless it stores them.
is_storing = top.endswith("storing")
paused = work + "/paused"
write(work + "/bin/slow", f"""#!/bin/bash
if [[ $TOYSTORE_HANDOVER == worker* ]]; then
    [ -z "$KEEP_STATE" ] || cat "/proc/self/fd/${{TOYSTORE_HANDOVER##* }}" >"$KEEP_STATE"
    touch {paused}; while [ -e {paused} ]; do sleep 0.01; done
fi
exec "$REAL" "$@"
""".encode())
os.chmod(work + "/bin/slow", 0o755)
os.unlink(work + "/bin/mount.toystore")
os.symlink("slow", work + "/bin/mount.toystore")
prepare(1)
events.clear()
handover = start_handover()
until("the pause begins", lambda: os.path.exists(paused))
if is_storing:
    os.unlink(paused)
    assert handover.wait() == 0
os.unlink(other + "/watched/removed")
os.rmdir(other + "/watched/subdirectory")
os.rmdir(other + "/apart/alone")
os.rename(other + "/watched/renamed", other + "/watched/new-name")
write(other + "/watched/created", b"")
for name in "written", "large":
    with open(f"{other}/watched/{name}", "ab") as appended:
        appended.write(b"more")
if not is_storing:
    os.unlink(paused)
assert handover.wait() == 0
wanted = {(IN_DELETE, "removed"), (IN_DELETE, "subdirectory"), (IN_DELETE_SELF, ""), (IN_MOVED_FROM, "renamed"),
          (IN_MOVED_TO, "new-name"), (IN_CREATE, "created"), (IN_MODIFY, "written"), (IN_MODIFY, "large")}
try:
    until("all changes are reported", lambda: wanted <= set(read_events(inotify, events)))
finally:
    assert set(events) == wanted, (events, wanted - set(events))
check(1)

listed += [entry.name for entry in listing]
assert sorted(listed) == sorted(names), "the listing has gaps or repetitions"
os.pwrite(large, b"changed", 1 << 20)
assert libc.linkat(-100, f"/proc/self/fd/{nameless}".encode(), -100, b"named", 0x400) == 0, ctypes.get_errno()
os.close(nameless)
assert read(other + "/named") == LARGE
interrupted.send_signal(signal.SIGTERM)
assert interrupted.wait(60) == -signal.SIGTERM
os.close(flocked)
os.close(theirs)
assert all(process.wait(60) == 0 for process in waiters)
fcntl.lockf(ranges, fcntl.LOCK_UN)
assert not is_locked(other + "/ranges", "lockf")
subprocess.run(["umount", bound], check=True)
