"""redirections.py MOUNT GROUP...: checks which writes a mount publishes before it answers them.

The mount must run with -d, and log to MOUNT.log, which shows requests and publications in order.
"""
import ctypes
import mmap
import os
import re
import select
import shlex
import shutil
import subprocess
import sys
import tempfile
import threading
import traceback
from collections.abc import Callable
from functools import partial

WRITES = 20
SHELLS = [shell for shell in (["bash"], ["dash"], ["busybox", "sh"]) if shutil.which(shell[0])]
# Each of these closes a descriptor before the first write, which a mount sees without /proc.
FORMS = [
    "echo x > $1", "echo x >> $1", "printf x > $1", "echo x 1<> $1", "/bin/echo x > $1", "/bin/echo x >> $1",
    "/bin/echo x 1<> $1", "awk 'BEGIN { print 1 }' > $1", "env printf x > $1", "ls /absent 2> $1",
    "{ echo x; /bin/echo y; echo z; } > $1", "{ /bin/true; (echo x); } > $1", "(echo x; /bin/echo y) > $1",
    "echo x | cat > $1", "/bin/echo x > $1 & wait", "exec > $1; echo x", "exec 7> $1; echo x >&7",
    "exec 3> $1; /bin/true; echo x >&3; echo y >&3", "exec 3>> $1; (:); /bin/echo x >&3",
    "exec 3<> $1; /bin/true; echo x >&3", "perl -MPOSIX -e 'POSIX::write(7, 1, 1)' 7> $1",
    "perl -MPOSIX -e 'POSIX::write(7, 1, 1)' 7<> $1", "rm -f $1; set -C; /bin/echo x > $1",
]
FLAGS = {"O_WRONLY": os.O_WRONLY, "O_RDWR": os.O_RDWR, "O_APPEND": os.O_WRONLY | os.O_APPEND,
         "O_TRUNC": os.O_WRONLY | os.O_TRUNC, "O_RDWR|O_TRUNC": os.O_RDWR | os.O_TRUNC}

mount, *groups = sys.argv[1:]
directory = tempfile.mkdtemp(dir=mount)
log = open(mount + ".log", errors="replace")
libc = ctypes.CDLL(None)
libc.popen.restype = ctypes.c_void_p
failures: list[str] = []


def count_writes(old: bytes | None, action: Callable[[str], object]) -> tuple[int, int]:
    """Runs the action on a file. Returns the number of its writes, and of those that waited for a publication."""
    path = f"{directory}/{os.urandom(6).hex()}"
    if old is not None:
        with open(path, "wb") as file:
            file.write(old)
    log.seek(0, os.SEEK_END)
    action(path)
    waiting: set[str] = set()
    writes = published = 0
    for line in log.read().splitlines():
        if request := re.match(r"unique: (\d+), opcode: WRITE", line):
            waiting.add(request[1])
            writes += 1
        elif reply := re.match(r" +unique: (\d+),", line):
            waiting.discard(reply[1])
        elif line.endswith(os.path.basename(path) + ": END -> DONE"):
            published += len(waiting)
            waiting.clear()
    return writes, published


def expect_published(name: str, action: Callable[[str], object]) -> None:
    for old in None, b"old\n":
        writes, published = count_writes(old, action)
        if writes == 0 or published < writes:
            failures.append(f"{name}, old content {old!r}: only {published} of {writes} writes were published")


def expect_buffered(name: str, old: bytes | None, action: Callable[[str], object]) -> None:
    writes, published = count_writes(old, action)
    if writes < WRITES or published > 2:  # a timer may publish during a write
        failures.append(f"{name}, {'existing' if old else 'new'} file: {published} of {writes} writes were published")


def run_shell(shell: list[str], form: str, path: str) -> None:
    subprocess.run([*shell, "-c", form, "sh", path], stdin=subprocess.DEVNULL, check=False)


def run_with_output(path: str) -> None:
    with open(path, "w") as file:
        subprocess.run(["sh", "-c", "echo x"], stdout=file, check=True)


def check_shells(forms: list[str]) -> None:
    for shell in SHELLS:
        for form in forms:
            expect_published(f"{shell[0]}: {form}", partial(run_shell, shell, form))
    expect_published("the standard output of a child", run_with_output)


# ---- what a program does between its open and its writes ----

def fork(child: Callable[[], object]) -> int:
    pid = os.fork()
    if pid == 0:
        try:
            child()
        except BaseException:
            traceback.print_exc()
            os._exit(1)
        os._exit(0)
    return pid


def in_thread(action: Callable[[], object]) -> None:
    thread = threading.Thread(target=action)
    thread.start()
    thread.join()


def daemonize(before_exit: Callable[[], object]) -> None:
    """Returns in the child, once the parent has exited."""
    parent = os.pidfd_open(os.getpid())
    if os.fork() != 0:
        before_exit()
        os._exit(0)
    select.select([parent], [], [])


STARTS: dict[str, Callable[[int], object]] = {
    "fork and exec": lambda fd: os.waitpid(fork(lambda: os.execv("/bin/true", ["true"])), 0),
    "fork and exit": lambda fd: os.waitpid(fork(lambda: None), 0),
    "vfork": lambda fd: subprocess.run(["true"], check=True),
    "posix_spawn": lambda fd: os.waitpid(os.posix_spawn("/bin/true", ["true"], {}), 0),
    "system": lambda fd: os.system("/bin/true; /bin/true"),
    "popen": lambda fd: libc.pclose(ctypes.c_void_p(libc.popen(b"true", b"r"))),
    "a child that stays": lambda fd: subprocess.Popen(["cat"], stdin=subprocess.PIPE),
    "a thread's child": lambda fd: in_thread(lambda: os.system("true")),
    "a thread's close": lambda fd: in_thread(lambda: os.close(os.dup(fd))),
    "a daemon": lambda fd: daemonize(lambda: None),
    "a daemon whose parent closes": lambda fd: daemonize(lambda: os.close(fd)),
}


def write_in_order(fd: int) -> None:
    for _ in range(WRITES):
        os.write(fd, b"x" * 100)


def write_scattered(fd: int) -> None:
    for number in range(WRITES):
        os.pwrite(fd, b"x" * 4096, number * 8192)


def write_mapped(fd: int) -> None:
    with mmap.mmap(fd, 0) as mapping:
        for number in range(WRITES):
            mapping[number * 8192] = 1


def run_program(flags: int, start: Callable[[int], object], write: Callable[[int], object], path: str,
                inheritable: bool = False) -> None:
    """Waits for the end of the writing process, which need not be a child."""
    def program() -> None:
        fd = os.open(path, flags | os.O_CREAT)
        os.set_inheritable(fd, inheritable)
        _child = start(fd)  # noqa: F841, it runs until this process ends
        write(fd)
        os.close(fd)

    ended, running = os.pipe()
    pid = fork(program)
    os.close(running)
    os.read(ended, 1)
    os.close(ended)
    os.waitpid(pid, 0)


def check_programs() -> None:
    for name, start in STARTS.items():
        for flag_names, flags in FLAGS.items():
            for old in None, b"old\n":
                for inheritable in False, True:
                    expect_buffered(f"{name}, {flag_names}, inheritable: {inheritable}", old,
                                    partial(run_program, flags, start, write_in_order, inheritable=inheritable))
    for name, write in ("another thread writes", lambda fd: in_thread(lambda: write_in_order(fd))), \
                       ("scattered writes", write_scattered), ("a mapping", write_mapped):
        expect_buffered(name, bytes(1 << 20), partial(run_program, os.O_RDWR, STARTS["vfork"], write))


def check_hidden_programs() -> None:
    """These are not mistaken for a shell, even if the mount knows nothing about the processes."""
    expect_buffered("scattered writes", bytes(1 << 20),
                    partial(run_program, os.O_RDWR, STARTS["vfork"], write_scattered))
    for name in "O_WRONLY", "O_RDWR|O_TRUNC":
        expect_buffered(name, b"old\n", partial(run_program, FLAGS[name], STARTS["vfork"], write_in_order))


def check_handovers() -> None:
    """The mount's worker is replaced between the open and the first write."""
    command = ["mount.toystore", "none", mount, "-o", "remount,restart"]
    for form in "exec 3> $1; %s && echo x >&3", "exec 3> $1; %s && perl -MPOSIX -e 'POSIX::write(3, 1, 1)'":
        expect_published(form, partial(run_shell, ["bash"], form % shlex.join(command)))
    expect_buffered("a handover", b"old\n",
                    partial(run_program, os.O_RDWR, lambda fd: subprocess.run(command, check=True), write_in_order))


if "shells" in groups:
    check_shells(FORMS)
if "programs" in groups:
    check_programs()
if "handovers" in groups:
    check_handovers()
if "hidden" in groups:
    check_shells(FORMS)
    check_hidden_programs()
sys.exit("\n".join(failures) or 0)
