"""revoked.py MOUNT OTHER_MOUNT: an open obeys the permissions of the version that it gets.

A process that is reading a file keeps its mount on the old version, so the kernel checks the next open against that.
"""
import os
import struct
import sys
from collections.abc import Callable

USER = 1000
mount, other = sys.argv[1:]


def set_acl(path: str, user: int) -> None:
    """Lets `user` read a file whose mode is 640."""
    entries = [(1, 6, -1), (2, 4, user), (4, 0, -1), (16, 4, -1), (32, 0, -1)]
    acl = struct.pack("<I", 2) + b"".join(struct.pack("<HHi", *entry) for entry in entries)
    os.setxattr(path, "system.posix_acl_access", acl)


def user_can_open(path: str) -> bool:
    os.seteuid(USER)
    try:
        os.close(os.open(path, os.O_RDONLY))
        return True
    except PermissionError:
        return False
    finally:
        os.seteuid(0)


def check(name: str, grant: Callable[[str], None], revoke: Callable[[str], None]) -> None:
    here, there = f"{mount}/{name}", f"{other}/{name}"
    with open(there, "wb") as file:
        file.write(bytes(8 << 20))
    os.chmod(there, 0o600)
    grant(there)
    with open(here, "rb") as reader:
        reader.read(1)
        assert user_can_open(here), f"{name}: the permission is not granted"
        revoke(there)
        with open(there, "wb") as file:
            file.write(b"secret")
        assert not user_can_open(here), f"{name}: the user opens the new version"


os.setgroups([])
os.setegid(USER)
check("mode", lambda path: os.chmod(path, 0o644), lambda path: os.chmod(path, 0o600))
check("owner", lambda path: os.chown(path, USER, 0), lambda path: os.chown(path, 0, 0))
check("acl", lambda path: set_acl(path, USER), lambda path: set_acl(path, USER + 1))
