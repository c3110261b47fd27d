"""set_id.py DIRECTORY: set-id bits and file capabilities go with a write, a truncation and a
change of owner as they do on ext4: the bits unless root writes, capabilities always."""
import os
import struct
import sys

directory = sys.argv[1]
USER = 1000
CAPABILITY = struct.pack("<5I", 0x02000001, 1 << 10, 0, 0, 0)  # cap_net_bind_service+ep
failures = 0


def write(path, flags):
    fd = os.open(path, flags)
    os.write(fd, b"x")
    os.close(fd)


# What is done: the owner's uid before it, and the mode after it for root and for others.
ACTIONS = {
    "a write": (lambda path: write(path, os.O_WRONLY), 0, 0o6777, 0o777),
    "an append": (lambda path: write(path, os.O_WRONLY | os.O_APPEND), 0, 0o6777, 0o777),
    # With a capability to take away, the kernel asks for what a chown that names nobody asks for, too:
    # the bits go, where ext4 keeps them for root.
    "a write through pages": (lambda path: write(path, os.O_RDWR), 0, 0o777, 0o777),
    "a truncation": (lambda path: os.truncate(path, 1), 0, 0o6777, 0o777),
    "an open with O_TRUNC": (lambda path: write(path, os.O_WRONLY | os.O_TRUNC), 0, 0o6777, 0o777),
    "a new owner": (lambda path: os.chown(path, USER, USER), USER, 0o777, 0o777),
    "a new group": (lambda path: os.chown(path, -1, USER), USER, 0o777, 0o777),
    "a new mode": (lambda path: os.chmod(path, 0o6755), USER, 0o6755, 0o6755),
    "a look": (os.stat, 0, 0o6777, 0o6777),
}


def run_as(uid, action, path, groups=()):
    child = os.fork()
    if child == 0:
        status = 1
        try:
            if uid:
                os.setgroups(groups)
                os.setgid(uid)
                os.setuid(uid)
            action(path)
            status = 0
        finally:
            os._exit(status)
    return os.waitpid(child, 0)[1] == 0


def has_capability(path):
    return "security.capability" in os.listxattr(path)


for name, (action, owner, root_mode, user_mode) in ACTIONS.items():
    for uid, wanted in ((0, root_mode), (USER, user_mode)):
        path = f"{directory}/{name} {uid}"
        with open(path, "wb") as file:
            file.write(b"content")
        os.chown(path, owner, owner)
        os.chmod(path, 0o6777)
        os.setxattr(path, "security.capability", CAPABILITY)
        done = run_as(uid, action, path)
        mode, kept = os.stat(path).st_mode & 0o7777, has_capability(path)
        if not done or mode != wanted or kept != (name in ("a new mode", "a look")):
            failures += 1
            print(f"{name}, uid {uid}: done {done}, mode {mode:o}, capability {kept}")

# Without group execution, the set-group-ID bit goes only if the writer is outside the file's group.
CHANGES = {name: ACTIONS[name][0]
           for name in ("a write", "a write through pages", "a truncation", "an open with O_TRUNC")}
CHANGES["an allocation"] = lambda path: os.posix_fallocate(os.open(path, os.O_WRONLY), 0, 100)
GROUP = 2000
for name, action in CHANGES.items():
    for uid, groups, wanted in ((0, (), 0o2666), (USER, (7, GROUP), 0o2666), (USER, (7,), 0o666)):
        path = f"{directory}/{name} {uid} {groups}"
        with open(path, "wb") as file:
            file.write(b"content")
        os.chown(path, 0, GROUP)
        os.chmod(path, 0o2666)
        done = run_as(uid, action, path, groups)
        mode = os.stat(path).st_mode & 0o7777
        if not done or mode != wanted:
            failures += 1
            print(f"{name}, uid {uid}, groups {groups}: done {done}, mode {mode:o}")
sys.exit(1 if failures else 0)
