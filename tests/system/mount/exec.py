"""exec.py MOUNT OTHER_MOUNT NODE_PID: processes call exec with open files of the mount.

The exec sends a FLUSH for each file, and meanwhile may hold a lock that many files of /proc/PID need. A mount that
reads one of them then waits for ever. This process never uses the mounts itself, so that it can report a hang.
"""
import fcntl
import mmap
import os
import select
import signal
import sys
import threading
import time
import traceback
from collections.abc import Callable
from functools import partial

PATIENCE_S = 20  # below the mount's timeout, which would end some of the waits
SCAN_S = 4  # covers a search for snapshots in use
FLAGS = {"O_APPEND": os.O_WRONLY | os.O_APPEND, "O_TRUNC": os.O_WRONLY | os.O_TRUNC, "O_RDWR": os.O_RDWR}

mount, other, node = sys.argv[1], sys.argv[2], int(sys.argv[3])
Action = Callable[[], object]


def start(action: Action) -> int:
    pid = os.fork()
    if pid == 0:
        try:
            action()
        except BaseException:
            traceback.print_exc()
            os._exit(1)
        os._exit(0)
    return pid


def expect_end(name: str, pid: int) -> None:
    ended = os.pidfd_open(pid)
    if not select.select([ended], [], [], PATIENCE_S)[0]:
        sys.exit(f"{name}: it hangs")
    os.close(ended)
    if os.waitpid(pid, 0)[1] != 0:
        sys.exit(f"{name}: it fails")


def run(name: str, action: Action) -> None:
    expect_end(name, start(action))


def execute() -> None:
    os.execv("/bin/true", ["true"])


def create(name: str, flags: int) -> int:
    """Returns a descriptor that an exec closes, as all of Python's are."""
    with open(f"{mount}/{name}", "wb") as file:
        file.write(bytes(mmap.PAGESIZE))
    return os.open(f"{mount}/{name}", flags)


def in_opener(flags: int) -> None:
    create("opener", flags)
    execute()


def in_child(flags: int) -> None:
    create("child", flags)
    os.waitpid(start(execute), 0)


def in_thread(flags: int) -> None:
    create("thread", flags)
    threading.Thread(target=execute).start()
    signal.pause()


def with_mapping() -> None:
    mapping = mmap.mmap(create("mapped", os.O_RDWR), 0)
    mapping[0] = 1
    execute()


def lock_elsewhere(name: str) -> None:
    fcntl.lockf(os.open(f"{other}/{name}", os.O_RDWR), fcntl.LOCK_EX)


def with_contended_lock() -> None:
    """Another mount waits for the lock, so the close must first write back the mappings of the process."""
    fd = create("locked", os.O_RDWR)
    fcntl.lockf(fd, fcntl.LOCK_EX)
    os.write(fd, b"x")
    if os.fork() == 0:
        os.close(fd)
        lock_elsewhere("locked")
        os._exit(0)
    time.sleep(1)
    execute()


def with_stopped_node(is_stopped: int) -> None:
    os.write(create("slow", os.O_WRONLY), b"x")
    os.chdir(f"{mount}/.toystore/at/old/kept")
    os.kill(node, signal.SIGSTOP)
    os.write(is_stopped, b"x")
    execute()


def read_status() -> None:
    with open(f"{mount}/.toystore/status", "rb") as file:
        file.read()


def check_slow_exec() -> None:
    """The FLUSH waits for the node, while the mount searches all processes for snapshots in use and for watches."""
    stopped, is_stopped = os.pipe()
    caller = start(partial(with_stopped_node, is_stopped))
    os.close(is_stopped)
    os.read(stopped, 1)
    end = time.monotonic() + SCAN_S
    while time.monotonic() < end:
        time.sleep(0.5)
        run("a read during another process's exec", read_status)
    os.kill(node, signal.SIGCONT)
    expect_end("an exec that has waited for a node", caller)


def check_closes() -> None:
    for case in in_opener, in_child, in_thread:
        for name, flags in FLAGS.items():
            run(f"an exec {case.__name__} with {name}", partial(case, flags))
    run("an exec with a dirty mapping", with_mapping)


def check_locks() -> None:
    run("an exec with a lock that another mount awaits", with_contended_lock)
    run("the lock after that exec", partial(lock_elsewhere, "locked"))


for check in check_closes, check_locks, check_slow_exec:
    check()
