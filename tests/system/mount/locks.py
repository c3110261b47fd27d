"""locks.py A B: locks that two processes take, one in each mount (which may be the same)."""
import ctypes
import errno
import fcntl
import mmap
import os
import signal
import struct
import sys
import time

A, B = sys.argv[1:3]
F_OFD_GETLK, F_OFD_SETLK, F_OFD_SETLKW = 36, 37, 38
failures = 0


def check(truth, what):
    global failures
    if not truth:
        failures += 1
        print("FAIL:", what)


class Other:
    """A process that does what it is told, one line after the other."""
    others = []  # ends of pipes that the next ones inherit

    def __init__(self):
        ours, theirs = os.pipe(), os.pipe()
        self.pid = os.fork()
        if self.pid == 0:
            for to in self.others:
                to.close()  # each ends when its last writer does
            os.close(ours[1])
            os.close(theirs[0])
            self.serve(os.fdopen(ours[0]), os.fdopen(theirs[1], "w"))
            os._exit(0)
        os.close(ours[0])
        os.close(theirs[1])
        self.to, self.answers = os.fdopen(ours[1], "w"), os.fdopen(theirs[0])
        self.others.append(self.to)

    @staticmethod
    def serve(commands, answers):
        place = {"fcntl": fcntl, "os": os, "struct": struct, "locked": locked, "ofd": ofd,
                 "mmap": mmap}
        for line in commands:
            try:
                exec(line, place)
                answer = place.get("answer", "")
            except OSError as error:
                answer = errno.errorcode[error.errno]
            print(answer, file=answers, flush=True)

    def tell(self, line):
        print(line, file=self.to, flush=True)

    def hear(self):
        return self.answers.readline().strip()

    def do(self, line):
        self.tell("answer = 'ok'; " + line)
        return self.hear()

    def end(self):
        self.to.close()
        os.waitpid(self.pid, 0)


def locked(fd, kind, first, size):
    """Who is in the way of such a lock: its kind, first byte and size."""
    asked = struct.pack("hhqqi4x", kind, os.SEEK_SET, first, size, 0)
    kind, _, first, size, _ = struct.unpack("hhqqi4x", fcntl.fcntl(fd, fcntl.F_GETLK, asked))
    return "free" if kind == fcntl.F_UNLCK else f"{kind} {first} {size}"


def ofd(fd, command, kind, first, size):
    fcntl.fcntl(fd, command, struct.pack("hhqqi4x", kind, os.SEEK_SET, first, size, 0))


def opened(name):
    return f"fd = os.open({os.path.join(B, name)!r}, os.O_RDWR | os.O_CREAT)"


def ranges():
    other = Other()
    fd = os.open(os.path.join(A, "ranges"), os.O_RDWR | os.O_CREAT)
    fcntl.lockf(fd, fcntl.LOCK_EX, 10, 0)
    other.do(opened("ranges"))
    check(other.do("fcntl.lockf(fd, fcntl.LOCK_EX | fcntl.LOCK_NB, 10, 5)") in ("EAGAIN", "EACCES"),
          "a range is locked twice")
    check(other.do("fcntl.lockf(fd, fcntl.LOCK_EX | fcntl.LOCK_NB, 10, 10)") == "ok",
          "another range is not free")
    check(other.do(f"answer = locked(fd, {fcntl.F_WRLCK}, 0, 5)") == f"{fcntl.F_WRLCK} 0 10",
          "who has locked it")
    fcntl.lockf(fd, fcntl.LOCK_UN, 4, 3)
    check(other.do(f"answer = locked(fd, {fcntl.F_RDLCK}, 3, 4)") == "free", "the hole is locked")
    check(other.do(f"answer = locked(fd, {fcntl.F_RDLCK}, 3, 5)") == f"{fcntl.F_WRLCK} 7 3",
          "what is behind the hole")
    fcntl.lockf(fd, fcntl.LOCK_SH, 3, 0)
    check(other.do("fcntl.lockf(fd, fcntl.LOCK_SH | fcntl.LOCK_NB, 3, 0)") == "ok",
          "two may share a range")
    second = os.open(os.path.join(A, "ranges"), os.O_RDONLY)
    os.close(second)  # which releases all that this process has locked there
    check(other.do("fcntl.lockf(fd, fcntl.LOCK_EX | fcntl.LOCK_NB, 0, 0)") == "ok",
          "a close releases nothing")
    other.end()
    fcntl.lockf(fd, fcntl.LOCK_EX | fcntl.LOCK_NB)
    os.close(fd)


def waits(take, name):
    """Who waits gets it when it is released, and sees what was written."""
    other = Other()
    fd = os.open(os.path.join(A, name), os.O_RDWR | os.O_CREAT)
    other.do(opened(name))
    fcntl.flock(fd, fcntl.LOCK_EX)
    fcntl.lockf(fd, fcntl.LOCK_EX)
    other.tell(f"{take}; answer = os.pread(fd, 100, 0).decode()")
    time.sleep(0.1)
    os.write(fd, b"written under the lock")
    fcntl.flock(fd, fcntl.LOCK_UN)
    fcntl.lockf(fd, fcntl.LOCK_UN)
    answer = other.hear()
    check(answer == "written under the lock", f"{take}: who waited sees {answer!r}")
    other.end()
    os.close(fd)


def mapped():
    """What is changed through a mapping under a lock is there for who locks the file next."""
    with open(os.path.join(A, "mapped"), "wb") as file:
        file.write(bytes(8192))
    ones = Other(), Other()
    for one, mount in zip(ones, (A, B)):
        one.do(f"fd = os.open({os.path.join(mount, 'mapped')!r}, os.O_RDWR); at = mmap.mmap(fd, 8192)")
    counts = []
    for turn in range(8):
        one = ones[turn % 2]
        one.do("fcntl.lockf(fd, fcntl.LOCK_EX); at[5000] += 1")
        counts.append(one.do("answer = at[5000]; fcntl.lockf(fd, fcntl.LOCK_UN)"))
    check(counts == [str(turn + 1) for turn in range(8)], f"a mapped counter goes {counts}")
    for one in ones:
        one.end()


def mapped_ranges():
    """Two hold ranges of one page at the same time: each writes back its own bytes alone."""
    with open(os.path.join(A, "ranges.mapped"), "wb") as file:
        file.write(bytes(65536))
    ones = Other(), Other()
    for one, mount in zip(ones, (A, B)):
        one.do(f"fd = os.open({os.path.join(mount, 'ranges.mapped')!r}, os.O_RDWR); at = mmap.mmap(fd, 0)")
    for turn in range(6):
        for place, one in enumerate(ones):
            one.do(f"fcntl.lockf(fd, fcntl.LOCK_EX, 1, {place}); at[{place}] += 1")
        for place in (turn % 2, 1 - turn % 2):
            if turn == 4 and place == 1:
                ones[place].do("os.ftruncate(fd, 32768)")
            ones[place].do(f"at[{place}] += 1; fcntl.lockf(fd, fcntl.LOCK_UN, 1, {place})")
    for one in ones:
        counts = one.do("fcntl.lockf(fd, fcntl.LOCK_SH); answer = list(at[:2]); fcntl.lockf(fd, fcntl.LOCK_UN)")
        check(counts == "[12, 12]", f"mapped counters in one page are {counts}")
    ones[0].do("fcntl.lockf(fd, fcntl.LOCK_EX, 1, 0); at[0] += 1")
    ones[1].do("fcntl.lockf(fd, fcntl.LOCK_EX, 0, 100); at[100:8100:4] = bytes([7] * 2000)")
    ones[0].do("fcntl.lockf(fd, fcntl.LOCK_UN)")
    ones[1].do("fcntl.lockf(fd, fcntl.LOCK_UN)")
    same = ones[0].do("fcntl.lockf(fd, fcntl.LOCK_SH); "
                      "answer = at[:8100] == bytes([13, 12] + [0] * 98 + [7, 0, 0, 0] * 2000)")
    check(same == "True", "an array of mapped counters is not as it was written")
    for one in ones:
        one.end()


def open_files():
    """Locks of open files: two of one process exclude each other, and the last close releases."""
    first, second = (os.open(os.path.join(at, "ofd"), os.O_RDWR | os.O_CREAT) for at in (A, B))
    ofd(first, F_OFD_SETLK, fcntl.F_WRLCK, 0, 0)
    try:
        ofd(second, F_OFD_SETLK, fcntl.F_RDLCK, 0, 1)
        check(False, "a lock of an open file does not exclude another")
    except OSError as error:
        check(error.errno in (errno.EAGAIN, errno.EACCES), f"refused with {error}")
    os.close(os.dup(first))
    os.close(first)
    ofd(second, F_OFD_SETLKW, fcntl.F_WRLCK, 0, 0)  # a close is heard a moment later
    os.close(second)


def signals():
    """A signal ends the waiting; one whose handler asks for it does not."""
    other = Other()
    other.do(opened("signals"))
    other.do("fcntl.flock(fd, fcntl.LOCK_EX)")
    fd = os.open(os.path.join(A, "signals"), os.O_RDWR)

    # The lock stays taken, so only a signal can end the call. The timer repeats, since the first signal may precede
    # the call. fcntl.flock() would hide EINTR.
    libc = ctypes.CDLL(None, use_errno=True)
    signal.signal(signal.SIGALRM, lambda *_: None)
    signal.setitimer(signal.ITIMER_REAL, 0.1, 0.1)
    error = ctypes.get_errno() if libc.flock(fd, fcntl.LOCK_EX) else 0
    signal.setitimer(signal.ITIMER_REAL, 0)
    check(error == errno.EINTR, f"an interrupted wait for a lock ends with: {os.strerror(error)}")
    other.end()
    fcntl.flock(fd, fcntl.LOCK_EX)
    os.close(fd)


def renamed():
    """A counter under its own lock, whose names change in one mount while both have it open."""
    path = os.path.join(A, f"renamed{os.getpid()}")
    with open(path, "w") as file:
        file.write("0")
    both = [os.open(os.path.join(mount, os.path.basename(path)), os.O_RDWR) for mount in (A, B)]
    changes = [lambda: os.rename(path, path + ".1"),
               lambda: (os.link(path + ".1", path + ".2"), os.unlink(path + ".1")),
               lambda: (os.rename(path + ".2", path), os.rename(path, path + ".2"))]
    read = []
    for change in changes:
        change()
        for fd in both:
            fcntl.flock(fd, fcntl.LOCK_EX)
            read.append(int(os.pread(fd, 1, 0)))
            os.pwrite(fd, b"%d" % (read[-1] + 1), 0)
            fcntl.flock(fd, fcntl.LOCK_UN)
    check(read == list(range(6)), f"the counter of a renamed file was read as {read}")
    for fd in both:
        os.close(fd)


def circle():
    """Who would wait for himself is told, if both are of one mount."""
    if A != B:
        return
    other = Other()
    fd = os.open(os.path.join(A, "circle"), os.O_RDWR | os.O_CREAT)
    other.do(opened("circle"))
    fcntl.lockf(fd, fcntl.LOCK_EX, 1, 0)
    other.do("fcntl.lockf(fd, fcntl.LOCK_EX, 1, 1)")
    other.tell("fcntl.lockf(fd, fcntl.LOCK_EX, 1, 0); answer = 'ok'")
    time.sleep(0.2)
    try:
        fcntl.lockf(fd, fcntl.LOCK_EX, 1, 1)
        check(False, "two processes wait for each other")
    except OSError as error:
        check(error.errno == errno.EDEADLK, f"a circle ends with {error}")
    fcntl.lockf(fd, fcntl.LOCK_UN)
    check(other.hear() == "ok", "the other one does not go on")
    other.end()
    os.close(fd)


ranges()
waits("fcntl.flock(fd, fcntl.LOCK_SH)", "waits.flock")
waits("fcntl.lockf(fd, fcntl.LOCK_EX)", "waits.fcntl")
mapped()
mapped_ranges()
open_files()
signals()
renamed()
circle()
sys.exit(failures != 0)
