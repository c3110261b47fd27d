"""revoked.py MOUNT OTHER_MOUNT: a removed permission holds while a reader keeps the mount on an old version."""
import os
import struct
import sys
from collections.abc import Callable

USER = 1000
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


os.setgroups([])
os.setegid(USER)
CASES = {"mode": (read, lambda path: os.chmod(path, 0o644), lambda path: os.chmod(path, 0o600)),
         "owner": (read, lambda path: os.chown(path, USER, 0), lambda path: os.chown(path, 0, 0)),
         "times": (touch, lambda path: os.chown(path, USER, 0), lambda path: os.chown(path, 0, 0)),
         "acl": (read, lambda path: set_acl(path, USER), lambda path: set_acl(path, USER + 1))}
for case, actions in CASES.items():
    check(case, *actions, overwrites=False)
    check(case + " and contents", *actions, overwrites=True)
