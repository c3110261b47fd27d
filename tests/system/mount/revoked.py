"""revoked.py MOUNT OTHER_MOUNT: a removed permission holds while a reader keeps the mount on an old version,
and while another process is fetching the file's attributes."""
import os
import signal
import struct
import sys
import threading
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

USER, RACES, OPENERS = 1000, 500, 600
mount, other = sys.argv[1:]
Action = Callable[[str], None]


def set_acl(path: str, user: int) -> None:
    """Lets `user` read a file whose mode is 640."""
    entries = [(1, 6, -1), (2, 4, user), (4, 0, -1), (16, 4, -1), (32, 0, -1)]
    acl = struct.pack("<I", 2) + b"".join(struct.pack("<HHi", *entry) for entry in entries)
    os.setxattr(path, "system.posix_acl_access", acl)


def read(path: str) -> None:
    os.close(os.open(path, os.O_RDONLY))


def touch(path: str) -> None:
    """Only the owner may set a time."""
    os.utime(path, (1, 1))


def user_can(use: Action, path: str) -> bool:
    os.seteuid(USER)
    try:
        use(path)
        return True
    except PermissionError:
        return False
    finally:
        os.seteuid(0)


def check(name: str, use: Action, grant: Action, revoke: Action, overwrites: bool) -> None:
    here, there = f"{mount}/{name}", f"{other}/{name}"
    with open(there, "wb") as file:
        file.write(bytes(8 << 20))
    os.chmod(there, 0o600)
    grant(there)
    with open(here, "rb") as reader:
        reader.read(1)
        assert user_can(use, here), f"{name}: the permission is not granted"
        revoke(there)
        if overwrites:
            with open(there, "wb") as file:
                file.write(b"secret")
        assert not user_can(use, here), f"{name}: the user still has the permission"


def race(name: str, grant: Action, revoke: Action) -> None:
    here, there = f"{mount}/{name}", f"{other}/{name}"
    with open(there, "wb") as file:
        file.write(b"secret")
    watcher = os.fork()
    if watcher == 0:
        try:
            os.setuid(USER)
            while True:
                os.stat(here)
                os.access(here, os.R_OK)
        finally:
            os._exit(1)
    try:
        for _ in range(RACES):
            grant(there)
            revoke(there)
            assert not user_can(read, here), f"{name}: the user still has the permission"
    finally:
        os.kill(watcher, signal.SIGKILL)
    assert os.WIFSIGNALED(os.waitpid(watcher, 0)[1]), f"{name}: a stat has failed"


def open_during_changes() -> None:
    """The mount makes the kernel repeat these opens, and no program sees ESTALE."""
    here, there = f"{mount}/mode", f"{other}/mode"
    started = threading.Barrier(OPENERS)

    def open_often() -> None:
        started.wait()
        for _ in range(10):
            read(here)

    with ThreadPoolExecutor(OPENERS) as pool:
        openers = [pool.submit(open_often) for _ in range(OPENERS)]
        while not all(opener.done() for opener in openers):
            os.chmod(there, 0o644)
            os.chmod(there, 0o600)
    for opener in openers:
        opener.result()


os.setgroups([])
os.setegid(USER)
CASES = {"mode": (read, lambda path: os.chmod(path, 0o644), lambda path: os.chmod(path, 0o600)),
         "owner": (read, lambda path: os.chown(path, USER, 0), lambda path: os.chown(path, 0, 0)),
         "times": (touch, lambda path: os.chown(path, USER, 0), lambda path: os.chown(path, 0, 0)),
         "acl": (read, lambda path: set_acl(path, USER), lambda path: set_acl(path, USER + 1))}
for case, actions in CASES.items():
    check(case, *actions, overwrites=False)
    check(case + " and contents", *actions, overwrites=True)
for case in "mode", "acl":
    race(case + " and stat", *CASES[case][1:])
open_during_changes()
