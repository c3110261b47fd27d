"""confined.py WORK STEP: one step of a test of the confined mount WORK/part, which shows projects/guest.

WORK/whole exports the whole store, and supplies handles. WORK/plain makes changes, and writes no handle records.
Descriptor 9 is the open directory WORK/part."""
import contextlib
import ctypes
import errno
import fcntl
import json
import os
import pickle
import struct
import subprocess
import sys
import threading
import time
from pathlib import Path

from handles import Handle, checked, libc, take
from register_load import Client, as_bytes

GUEST, STAFF = Path("plain/projects/guest"), Path("plain/projects/staff")
DEEP = "projects/guest/a/b/c/d/deep"
COLD = [f"projects/guest/cold{number}/b/c/d/file" for number in range(10)]
INSIDE = [DEEP, "projects/guest/a/b", "projects/guest"]
OUTSIDE = ["", "projects", "projects/staff", "projects/staff/salaries", "projects/guest2", ".toystore",
           ".toystore/status", ".toystore/at"]


@contextlib.contextmanager
def opened(handle, flags=os.O_RDONLY):
    file = libc.open_by_handle_at(9, ctypes.byref(Handle.from_buffer_copy(handle)), flags)
    checked(file, "a handle")
    try:
        yield file
    finally:
        os.close(file)


def outcome(call, *arguments, **options):
    try:
        call(*arguments, **options)
    except OSError as error:
        return errno.errorcode[error.errno]
    return "OK"


def resolve(handle):
    def use():
        with opened(handle):
            pass
    return outcome(use)


def expect(expected, *handles):
    results = [resolve(handle) for handle in handles]
    assert set(results) == {expected}, results


def wait_for(condition):
    deadline = time.monotonic() + 30
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.05)


def toystore(*arguments):
    return subprocess.check_output(["toystore", "--node", "127.0.0.2", *arguments])


def saved(*paths):
    return [pickle.loads(Path("handles").read_bytes())[path] for path in paths]


def make(path, size=10):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(b"x" * size)


def prepare():
    for path in DEEP, *COLD, "projects/staff/salaries", "projects/guest2/file", "projects/guest/near":
        make(Path("plain", path))
    paths = INSIDE + OUTSIDE + COLD
    Path("handles").write_bytes(pickle.dumps({path: take("whole/" + path) for path in paths}))


def boundary():
    expect("OK", *saved(*INSIDE))
    expect("ESTALE", *saved(*OUTSIDE))
    with opened(*saved(""), os.O_PATH) as root:  # the kernel has this inode, and sends no request for it
        for call in os.stat, os.mkdir, os.rmdir:
            assert outcome(call, ".toystore", dir_fd=root) == "ESTALE", call
    with opened(*saved("projects/guest/a/b")) as directory:
        assert os.path.samestat(os.stat("../../..", dir_fd=directory), os.stat("."))
    subprocess.run(["toystore", "members"], cwd="part/a", check=True, stdout=subprocess.DEVNULL)


def cost():
    """Counts the gets that leave the mount. Without a boundary, a cold handle needs two: its record and its entry."""
    mount = Client("127.0.0.10")

    def gets():
        # The HTTP metrics page would add gets of its own.
        metrics = json.loads(as_bytes(mount.call("Report", "metrics", "")[0][1]))
        return metrics["request_times"]["get"]["count"] - metrics["lease_answers"]

    def gets_for(*paths):
        before = gets()
        for handle in saved(*paths):
            expect("OK", handle)
        return gets() - before

    # A lease may end during any one attempt.
    attempts = [(gets_for(path), gets_for(path, path, path)) for path in COLD]
    cold, warm = map(min, zip(*attempts))
    print("gets for a cold handle:", cold, "and for a warm one:", warm)
    assert 2 <= cold <= 2 + 12 and warm == 0


def quota():
    """The mount has not looked up the directories between this file and the quota."""
    def append():
        with opened(*saved(COLD[0]), os.O_WRONLY | os.O_APPEND) as file:
            os.write(file, os.urandom(100000))
    toystore("quota", "projects/guest/cold0", "200K")
    wait_for(lambda: outcome(append) == "EDQUOT")


def moves():
    for name, view in ("warm", "part"), ("cold", "whole/projects/guest"):
        files = {"tree/below/file": 10, "small": 10, "large": 100000}
        for path, size in files.items():
            make(GUEST / name / path, size)
        handles = [take(f"{view}/{name}/{path}") for path in (*files, "tree", "tree/below")]
        place = GUEST / name
        for target, expected in (STAFF / name, "ESTALE"), (GUEST / name / "new/unseen", "OK"):
            target.mkdir(parents=True)
            for entry, handle in zip(("small", "large"), handles[1:]):
                (place / entry).rename(target / entry)
                expect(expected, handle)
            (place / "tree").rename(target / "tree")
            expect(expected, *handles)
            place = target
        toystore("rm", "-r", "projects/guest/" + name)
        expect("ESTALE", *handles)


def open_files():
    make(GUEST / "open/file")
    handle, directory = take("part/open/file"), os.open("part/open", os.O_RDONLY)
    file = os.open("part/open/file", os.O_RDWR)
    by_descriptor = f"/proc/self/fd/{file}"
    (GUEST / "open").rename(STAFF / "open")
    assert outcome(os.listdir, directory) == outcome(os.mkdir, "new", dir_fd=directory) == "ESTALE"
    assert outcome(os.rename, "part/near", "near", dst_dir_fd=directory) == "ESTALE"
    assert outcome(os.link, by_descriptor, "part/back", src_dir_fd=directory) == "ESTALE"
    expect("ESTALE", handle)
    fcntl.flock(file, fcntl.LOCK_EX)
    os.ftruncate(file, 0)
    os.write(file, b"written")
    os.fchmod(file, 0o600)
    os.fsync(file)
    assert os.fstat(file).st_size == 7 and os.pread(file, 9, 0) == (STAFF / "open/file").read_bytes() == b"written"
    with opened(handle, os.O_PATH) as path:
        os.close(file)
        wait_for(lambda: outcome(os.fstat, path) == "ESTALE")

    file = os.open("part/a", os.O_TMPFILE | os.O_RDWR)
    os.write(file, b"unnamed")
    os.link(f"/proc/self/fd/{file}", "part/a/named", src_dir_fd=directory)
    handle = take("part/a/named")
    os.unlink("part/a/named")
    assert Path(f"/proc/self/fd/{file}").read_bytes() == b"unnamed"
    os.close(file)
    wait_for(lambda: resolve(handle) == "ESTALE")


def links():
    for count in 1, 110:  # names beyond 100 are in link buckets
        first = STAFF / f"links{count}/0"
        make(first)
        for number in range(1, count):
            os.link(first, first.with_name(str(number)))
        handle = take(f"whole/projects/staff/links{count}/0")
        expect("ESTALE", handle)
        os.link(first, GUEST / "a/one")
        expect("OK", handle)
        os.stat("part/a/one")
        os.link(first, GUEST / "two")
        os.unlink(GUEST / "a/one")
        expect("OK", handle)
        os.unlink(GUEST / "two")
        expect("ESTALE", handle)


def races():
    """Renames within the directory, by this mount and by another, never make a handle stale."""
    def rename(top):
        for _ in range(15):
            os.rename(top / "racing", top / "a/racing")
            os.rename(top / "a/racing", top / "racing")
    make(GUEST / "racing/below/file")
    handle = take("part/racing/below/file")
    for top in Path("part"), GUEST:
        renamer = threading.Thread(target=rename, args=[top])
        renamer.start()
        while renamer.is_alive():
            expect("OK", handle)


def snapshot(root):
    path = Path("part", os.path.relpath(".toystore/at/before/" + DEEP, root))
    handle = take(str(path))
    expect("OK", handle)
    expect("ESTALE", *saved(*INSIDE, *OUTSIDE))
    # The ancestors' nodes are numbered in sequence, and have the generation of the mount or of the snapshot.
    high, low, generation = struct.unpack_from("III", handle, 8)
    inside = {take(str(each)) for each in [path, *path.parents][:-1]}
    neighbours = {handle[:8] + struct.pack("III", high, view | slot, each) + handle[20:] for slot in range(16)
                  for view, each in ((low & 0xff000000, generation), (0, generation - 2))}
    assert {each for each in neighbours if resolve(each) == "OK"} == inside


def no_quorum():
    wait_for(lambda: resolve(*saved(DEEP)) != "OK")  # the leases end
    expect("EIO", *saved(DEEP, "projects/guest/a/b"))
    assert resolve(*saved("projects/staff/salaries")) in ("EIO", "ESTALE")  # Linux hides why a lookup has failed
    expect("ESTALE", *saved(""))


def replaced():
    toystore("rm", "-r", "projects/guest")
    make(GUEST / "other")
    expect("ESTALE", take("whole/projects/guest"), take("whole/projects/guest/other"), *saved(*OUTSIDE))
    assert not os.path.exists("part/other")


os.chdir(sys.argv[1])
globals()[sys.argv[2]](*sys.argv[3:])
