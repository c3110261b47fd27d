"""overlap.py NODE: see overlap.sh."""

import io
import os
import subprocess
import sys
import tarfile
import time
from tarfile import DIRTYPE, LNKTYPE, REGTYPE, SYMTYPE

from lockstep import Lockstep

NODE, PROXY = sys.argv[1], "127.0.0.9"
DIRECTORIES, FILES_PER_DIRECTORY, MTIME = 30, 20, 1_400_000_000
LARGE = b"large " * 20000

proxy = Lockstep(PROXY, NODE)


def archive_of(members):
    """A member is a path, a kind, and its data or target."""
    output = io.BytesIO()
    with tarfile.open(fileobj=output, mode="w") as archive:
        for path, kind, value in members:
            member, data = tarfile.TarInfo(path), value if kind == REGTYPE else b""
            member.type, member.size, member.mode, member.mtime = kind, len(data), 0o755, MTIME
            member.linkname = "" if kind == REGTYPE else value
            archive.addfile(member, io.BytesIO(data))
    return output.getvalue()


def restore(target, members, status=0):
    """Returns the counts of the proxy, and the messages."""
    with open("x.tar", "wb") as file:
        file.write(archive_of(members))
    ended = subprocess.run(["toystore", "--node", PROXY, "restore", "x.tar", target], text=True, capture_output=True)
    assert ended.returncode == status, f"{target}: {ended.returncode}: {ended.stderr}"
    return proxy.take_counts(), ended.stderr


def files_of(top):
    found = {}
    for where, _, names in os.walk(f"m/{top}"):
        for path in (os.path.join(where, name) for name in names):
            with open(path, "rb") as file:
                found[os.path.relpath(path, f"m/{top}")] = file.read()
    return found


def tree(stem):
    """Chains of three directories, with files before and after each subdirectory."""
    for chain in range(DIRECTORIES // 3):
        paths = [f"{chain}", f"{chain}/a", f"{chain}/a/b"]
        for half, path in [(0, path) for path in paths] + [(1, path) for path in reversed(paths)]:
            if half == 0:
                yield path, DIRTYPE, ""
            for number in range(half, FILES_PER_DIRECTORY, 2):
                yield f"{path}/{stem}{number}", REGTYPE, f"{path} {number}".encode()


def check_counts():
    expected, count = {}, DIRECTORIES * FILES_PER_DIRECTORY
    for stem, gets_max in ("new", 1), ("resumed", 2):
        counts, _ = restore("tree", tree(stem))
        print(f"{stem}: {dict(counts)}", flush=True)
        assert counts["puts"] >= count, "the proxy has missed the command"
        assert counts["rounds"] <= 11 * DIRECTORIES, "files wait for each other, or for directories"
        assert counts["gets"] <= gets_max * count, "files are looked up needlessly"
        expected |= {path: data for path, kind, data in tree(stem) if kind == REGTYPE}
    assert files_of("tree") == expected
    assert all(os.stat(f"m/tree/{path}").st_mtime == MTIME for path, kind, _ in tree("") if kind == DIRTYPE)


def check_order(name, members, expected, failure=None):
    start = [("a", DIRTYPE, ""), ("a/d", DIRTYPE, "")]
    _, messages = restore(name, start + members, 1 if failure else 0)
    assert failure in messages if failure else not messages, f"{name}: {messages}"
    assert files_of(name) == expected, f"{name}: {sorted(files_of(name))}"
    for path in expected:
        attr = os.stat(f"m/{name}/{path}")
        assert (attr.st_mode, attr.st_mtime, attr.st_nlink) == (0o100755, MTIME, 1), f"{name}/{path}: {attr}"


def check_orders():
    check_order("twice", [("a/d/f", REGTYPE, LARGE), ("a/d/g", REGTYPE, b"1"), ("a/d/f", REGTYPE, b"2"),
                          ("a/d/g", REGTYPE, LARGE)], {"a/d/f": b"2", "a/d/g": LARGE})
    check_order("filled", [("a/d/f", REGTYPE, LARGE), ("a/d", REGTYPE, b"1")], {"a/d/f": LARGE}, "not empty")
    check_order("emptied", [("a/d", REGTYPE, LARGE), ("a/d/f", REGTYPE, b"1")], {"a/d": LARGE}, "a/d/f")
    check_order("directory", [("a/f", REGTYPE, LARGE), ("a/f", DIRTYPE, ""), ("a/f/g", REGTYPE, b"1")], {"a/f/g": b"1"})
    check_order("outward", [("a/d", SYMTYPE, "../a"), ("a/d/f", REGTYPE, b"1")], {}, "below a symbolic link")
    check_order("alias", [("f", REGTYPE, b"0"), ("a/self", SYMTYPE, "."), ("top", SYMTYPE, "."),
                          ("top/f", REGTYPE, LARGE), ("f", REGTYPE, b"2")], {"f": b"2"})
    check_order("loop", [("top", SYMTYPE, "."), ("top/top", REGTYPE, b"1"), ("top/f", REGTYPE, b"2")], {"top": b"1"},
                "top/f")
    check_order("target", [("a/d/f", REGTYPE, LARGE), ("link", LNKTYPE, "a/d/f"), ("a/d/f", SYMTYPE, ".")],
                {"link": LARGE})


def check_stalled_pipe():
    """The files that have arrived are stored while the rest of the archive is awaited."""
    names = [f"a/{number}" for number in range(50)]
    archive = archive_of([("a", DIRTYPE, "")] + [(name, REGTYPE, b"1") for name in names] + [("z", REGTYPE, LARGE)])
    with subprocess.Popen(["toystore", "--node", NODE, "restore", "-", "stalled"], stdin=subprocess.PIPE) as process:
        process.stdin.write(archive[:-len(LARGE)])
        process.stdin.flush()
        deadline = time.monotonic() + 60
        while sorted(files_of("stalled")) != sorted(names):
            assert time.monotonic() < deadline, "files wait for the pipe"
            time.sleep(0.05)
        process.kill()
    assert sorted(files_of("stalled")) == sorted(names)


check_orders()
subprocess.run(["toystore", "--node", NODE, "check"], check=True)
check_stalled_pipe()
check_counts()
