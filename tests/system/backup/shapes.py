"""Large trees of several shapes, and what the commands that back them up and restore them cost.

As a program:  shapes.py SHAPE COUNT  writes such a tree to standard output, as an archive.
"""

import collections
import contextlib
import glob
import os
import re
import subprocess
import sys
import time

FILES_PER_DIRECTORY = 100
FILE, HARD_LINK, DIRECTORY = b"0", b"1", b"5"

Cost = collections.namedtuple("Cost", "seconds cpu_s memory_mib temporary_mib")


def tree(count):
    for n in range(count):
        directory = b"top/part-%04d/directory-%06d" % (n // FILES_PER_DIRECTORY ** 2, n // FILES_PER_DIRECTORY)
        if n % FILES_PER_DIRECTORY ** 2 == 0:
            yield DIRECTORY, os.path.dirname(directory), b""
        if n % FILES_PER_DIRECTORY == 0:
            yield DIRECTORY, directory, b""
        yield FILE, b"%s/document-%08d.dat" % (directory, n), b""


def flat(count):
    for n in range(count):
        yield FILE, b"top/document-%08d.dat" % n, b""


def pairs(count):
    """Each file has a second name, and all of those come last."""
    yield from tree(count)
    for kind, path, _ in tree(count):
        second = path.replace(b"top/", b"top/second-")
        yield (HARD_LINK, second, path) if kind == FILE else (kind, second, b"")


def adjacent(count):
    """Each file has a second name, which follows it."""
    for kind, path, _ in tree(count):
        yield kind, path, b""
        if kind == FILE:
            yield HARD_LINK, path + b".link", path


def links(count):
    """One file has all the names."""
    yield FILE, b"top/file", b""
    for kind, path, _ in tree(count):
        yield (HARD_LINK, path, b"top/file") if kind == FILE else (kind, path, b"")


def member(kind, path, target):
    """Ten times as fast as tarfile. A file contains its path."""
    data = path if kind == FILE else b""
    head = path.ljust(100, b"\0") + b"0000755\0" b"0000000\0" b"0000000\0" b"%011o\0" b"14000000000\0" % len(data)
    tail = kind + target.ljust(100, b"\0") + b"ustar\0" b"00"
    checksum = b"%06o\0 " % (sum(head) + sum(tail) + 8 * ord(" "))
    return (head + checksum + tail).ljust(512, b"\0") + (data and data.ljust(512, b"\0"))


def open_bytes(pid, directory):
    """Returns the size of the files without a name that the process has in `directory`."""
    size = 0
    for descriptor in glob.glob(f"/proc/{pid}/fd/*"):
        with contextlib.suppress(OSError):
            if os.readlink(descriptor).startswith(directory + "/"):
                size += os.stat(descriptor).st_size
    return size


def peak_kib(pid):
    """0 after the end. The peak that wait4() returns would include the memory of Python."""
    with open(f"/proc/{pid}/status") as status:
        found = re.search(r"^VmHWM:\s*(\d+)", status.read(), re.M)
    return int(found[1]) if found else 0


class Site:
    """Runs commands against one node. Its local files are in the current directory."""

    def __init__(self, node):
        self.command, self.temporary = ["toystore", "--node", node], os.path.abspath("temporary")
        os.makedirs(self.temporary, exist_ok=True)

    def run(self, *words, stdin=subprocess.DEVNULL):
        """Returns the Cost of a command, which must succeed."""
        began, size, peak = time.monotonic(), 0, 0
        process = subprocess.Popen([*self.command, *words], stdin=stdin, stdout=subprocess.DEVNULL,
                                   env={**os.environ, "TMPDIR": self.temporary})
        while not os.waitid(os.P_PID, process.pid, os.WEXITED | os.WNOHANG | os.WNOWAIT):
            size = max(size, open_bytes(process.pid, self.temporary))
            peak = max(peak, peak_kib(process.pid))
            time.sleep(0.05)
        _, status, usage = os.wait4(process.pid, 0)
        process.returncode = os.waitstatus_to_exitcode(status)
        assert process.returncode == 0, f"toystore {' '.join(words)}: status {process.returncode}"
        return Cost(time.monotonic() - began, usage.ru_utime + usage.ru_stime, peak / 1024, size / 2 ** 20)

    def create(self, shape, count, directory):
        """Restores a generated archive, and returns the Cost of that."""
        with subprocess.Popen([sys.executable, __file__, shape, str(count)], stdout=subprocess.PIPE) as writer:
            return self.run("restore", "-", directory, stdin=writer.stdout)


if __name__ == "__main__":
    shapes = {shape.__name__: shape for shape in (tree, flat, pairs, adjacent, links)}
    with open(1, "wb", buffering=1 << 20) as out:
        out.write(member(DIRECTORY, b"top", b""))
        out.writelines(member(*entry) for entry in shapes[sys.argv[1]](int(sys.argv[2])))
        out.write(bytes(1024))
