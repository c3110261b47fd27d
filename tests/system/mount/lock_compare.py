"""lock_compare.py SEED STEPS PLAIN MOUNT...: random fcntl locks in a plain directory and in mounts.

Some processes lock bytes of two files below PLAIN, and each has a twin that does the same below a
MOUNT. The kernel's locks are right: the twins must be told the same, and wait where the others do.
Of which deadlock somebody is told first depends on the order in which the kernel wakes those who
wait. So a round ends with the first one, or after some steps: who does not wait lets go, until nobody
waits. Somebody must have been told in both places, or nobody."""
import errno
import fcntl
import os
import random
import select
import signal
import struct
import sys
import time

seed, steps, plain, *mounts = sys.argv[1:]
PROCESSES, FILES, BYTES, ROUND_STEPS, PATIENCE_S = 4, 2, 6, 40, 15
LOCK = "hhqqi4x"
pids = {}  # of all processes -> their number


class Process:
    """It does what it is told, and may be waiting for a lock."""

    def __init__(self, number, directory):
        ours, theirs = os.pipe(), os.pipe()
        self.number, self.asked = number, None
        self.pid = os.fork()
        if self.pid == 0:
            os.close(ours[1])
            os.close(theirs[0])
            serve(directory, ours[0], theirs[1])
            os._exit(0)
        os.close(ours[0])
        os.close(theirs[1])
        self.to, self.answers = ours[1], theirs[0]
        pids[self.pid] = number

    def ask(self, command):
        self.asked = command
        os.write(self.to, repr(command).encode())

    def answer(self, seconds):
        """None: it has not answered yet."""
        if not select.select([self.answers], [], [], seconds)[0]:
            return None
        self.asked = None
        error, kind, first, size, pid = eval(os.read(self.answers, 1000))
        return error, kind, first, size, pids.get(pid, pid)

    def end(self):
        os.kill(self.pid, signal.SIGKILL)
        os.waitpid(self.pid, 0)


def serve(directory, commands, answers):
    files = [None] * FILES
    while command := os.read(commands, 1000):
        file, what, kind, first, size = eval(command)
        if what == "close" and files[file] is not None:
            os.close(files[file])
        if what == "close" or files[file] is None:
            files[file] = os.open(os.path.join(directory, f"file{file}"), os.O_RDWR | os.O_CREAT)
        answer = 0, 0, 0, 0, 0
        try:
            if what != "close":
                found = fcntl.fcntl(files[file], what, struct.pack(LOCK, kind, 0, first, size, 0))
            if what == fcntl.F_GETLK:
                kind, _, first, size, pid = struct.unpack(LOCK, found)
                answer = (0, kind, first, size, pid) if kind != fcntl.F_UNLCK else (0, kind, 0, 0, 0)
        except OSError as error:
            answer = error.errno, 0, 0, 0, 0
        os.write(answers, repr(answer).encode())


def blocked():
    """The processes that wait for a lock, as the kernel has it."""
    with open("/proc/locks") as locks:
        return {int(line.split()[5]) for line in locks if "->" in line}


def settle(processes):
    """What the kernel answers, once all others that were asked are waiting."""
    answers, end = {}, time.monotonic() + PATIENCE_S
    while time.monotonic() < end:
        for process in processes:
            answer = process.answer(0) if process.asked else None
            if answer:
                answers[process.number] = answer
        waiting = blocked()  # after the answers: who has released has let the others begin
        if all(process.pid in waiting for process in processes if process.asked):
            return answers
    raise SystemExit("the kernel's locks do not come to rest")


def clash(one, other):
    """Two that wait for the same: who of them gets it is nobody's promise."""
    return (one[0] == other[0] and fcntl.F_WRLCK in (one[2], other[2]) and
            one[3] < other[3] + other[4] and other[3] < one[3] + one[4])


def choose(processes):
    """Something for one that does not wait."""
    process = random.choice([process for process in processes if not process.asked])
    first = random.randrange(BYTES)
    what = random.choice([fcntl.F_SETLK, fcntl.F_SETLK, fcntl.F_GETLK, fcntl.F_SETLKW,
                          fcntl.F_SETLKW, "close"])
    kind = random.choice([fcntl.F_RDLCK, fcntl.F_WRLCK, fcntl.F_UNLCK])
    if what == "close" and random.random() < 0.7 or what == fcntl.F_GETLK and kind == fcntl.F_UNLCK:
        what = fcntl.F_SETLK
    command = random.randrange(FILES), what, kind, first, random.randint(1, BYTES - first)
    waiting = [other.asked for other in processes if other.asked]
    if what == fcntl.F_SETLKW and (len(mounts) > 1 or any(clash(command, other) for other in waiting)):
        command = command[0], fcntl.F_SETLK, *command[2:]
    return process.number, command


def same(command, wanted, got):
    """Between mounts nobody is told who has a lock, nor which one is in the way."""
    if len(mounts) > 1 and command[1] == fcntl.F_GETLK:
        return (wanted[1] == fcntl.F_UNLCK) == (got[1] == fcntl.F_UNLCK)
    return wanted == got


def let_go(processes):
    """Who does not wait lets go, until nobody waits. Was anybody told of a deadlock?"""
    told, end = False, time.monotonic() + PATIENCE_S
    free = [process for process in processes if not process.asked]
    waiting = [process for process in processes if process.asked]
    while free or waiting:
        for process in free:
            for file in range(FILES):
                process.ask((file, "close", 0, 0, 0))
                if process.answer(PATIENCE_S) is None:
                    raise SystemExit("a close does not end")
        free = []
        for process in list(waiting):
            answer = process.answer(0.001)
            if answer:
                told = told or answer[0] == errno.EDEADLK
                waiting.remove(process)
                free.append(process)
        if time.monotonic() > end:
            raise SystemExit(f"{len(waiting)} processes wait for ever")
    return told


def play(ours, theirs, done):
    """One round; how many steps it had."""
    told = [False, False]
    for step in range(ROUND_STEPS):
        number, command = choose(ours)
        done.append((number, command))
        ours[number].ask(command)
        theirs[number].ask(command)
        wanted = settle(ours)
        got = {other: theirs[other].answer(PATIENCE_S) for other in wanted}
        for other in theirs:
            if other.asked and other.number not in got and (answer := other.answer(0)):
                got[other.number] = answer
        told = [any(answer and answer[0] == errno.EDEADLK for answer in answers.values())
                for answers in (wanted, got)]
        if True in told:
            break
        if wanted.keys() != got.keys() or not all(
                got[other] and same(command, wanted[other], got[other]) for other in wanted):
            raise SystemExit(f"wanted {wanted}, got {got}")
    told = [let_go(processes) or before for processes, before in zip((ours, theirs), told)]
    if told[0] != told[1]:
        raise SystemExit("there is %s deadlock" % ("a" if told[0] else "no"))
    return step + 1


def report(difference, done):
    names = {fcntl.F_SETLK: "F_SETLK", fcntl.F_SETLKW: "F_SETLKW", fcntl.F_GETLK: "F_GETLK"}
    print("FAIL: seed", seed, "-", difference)
    for number, (file, what, kind, first, size) in done:
        print(f"  process {number}: file {file}, {names.get(what, what)} "
              f"{('F_RDLCK', 'F_WRLCK', 'F_UNLCK')[kind]} {first} to {first + size - 1}")


random.seed(int(seed))
plain_ones = [Process(i, plain) for i in range(PROCESSES)]
mounted = [Process(i, mounts[i % len(mounts)]) for i in range(PROCESSES)]
left, last, status = int(steps), [], 0
try:
    while left > 0:
        last.clear()
        left -= play(plain_ones, mounted, last)
except SystemExit as difference:
    report(difference, last)
    status = 1
for process in plain_ones + mounted:
    process.end()
sys.exit(status)
