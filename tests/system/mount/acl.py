"""acl.py DIRECTORY: prints what access control lists do to modes, to new entries and to who may
read, there: to be compared with another file system."""
import os
import struct
import sys

directory = sys.argv[1]
ACCESS, DEFAULT = "system.posix_acl_access", "system.posix_acl_default"
USER, GROUP = 1000, 2000
TAGS = {1: "owner", 2: "user", 4: "group", 8: "group", 16: "mask", 32: "other"}


def acl(*entries):
    """Of (tag, permissions) or (tag, permissions, id)."""
    packed = (struct.pack("<HHI", *(entry + (0xFFFFFFFF,))[:3]) for entry in entries)
    return struct.pack("<I", 2) + b"".join(packed)


def shown(path, name):
    try:
        value = os.getxattr(path, name)
    except OSError as error:
        return error.strerror
    entries = struct.iter_unpack("<HHI", value[4:])
    return " ".join(f"{TAGS[tag]}{'' if id > 9999 else id}:{bits}" for tag, bits, id in entries)


def show(what, path):
    full = f"{directory}/{path}"
    print(f"{what}: {os.stat(full).st_mode:o}, {shown(full, ACCESS)}", end="")
    print(f"; {shown(full, DEFAULT)}" if os.path.isdir(full) else "")


def as_user(what, action):
    """Whether somebody of no group here may do it."""
    sys.stdout.flush()
    if os.fork() == 0:
        try:
            os.setgroups([])
            os.setgid(USER)
            os.setuid(USER)
            action()
            print(f"{what}: may")
        except OSError as error:
            print(f"{what}: {error.strerror}")
        sys.stdout.flush()
        os._exit(0)
    os.wait()


def make_all(where, umask):
    os.umask(umask)
    base = f"{directory}/{where}"
    os.close(os.open(f"{base}/file", os.O_CREAT | os.O_WRONLY, 0o666))
    os.close(os.open(f"{base}/exclusive", os.O_CREAT | os.O_EXCL | os.O_WRONLY, 0o640))
    os.mkdir(f"{base}/dir", 0o777)
    os.mknod(f"{base}/fifo", 0o010666)
    os.symlink("file", f"{base}/link")
    for name in ("file", "exclusive", "dir", "fifo"):
        show(f"{where}/{name}, umask {umask:o}", f"{where}/{name}")


os.umask(0)
os.mkdir(f"{directory}/top", 0o755)
make_all("top", 0o027)
path = f"{directory}/top/exclusive"
os.setxattr(path, ACCESS, acl((1, 6), (2, 4, USER), (4, 0), (16, 4), (32, 0)))
show("a list is set", "top/exclusive")
as_user("reads by the list", lambda: open(path, "rb"))
as_user("writes by the list", lambda: open(path, "r+b"))
os.chmod(path, 0o700)
show("and the mode", "top/exclusive")
as_user("reads with an empty mask", lambda: open(path, "rb"))
os.chmod(path, 0o2775)
os.chown(path, USER, GROUP)
as_user("sets it as no member of the group", lambda: os.setxattr(
    path, ACCESS, acl((1, 7), (2, 7, USER), (4, 5), (16, 7), (32, 0))))
show("and the set-gid bit", "top/exclusive")
os.setxattr(path, ACCESS, acl((1, 6), (4, 4), (32, 4)))
show("a list that is a mode", "top/exclusive")
os.setxattr(path, ACCESS, acl((1, 6), (4, 4), (16, 6), (32, 4)))
os.removexattr(path, ACCESS)
show("none any more", "top/exclusive")

for name in ("top/dir", "top/fifo"):
    os.setxattr(f"{directory}/{name}", ACCESS, acl((1, 7), (2, 7, USER), (4, 5), (16, 7), (32, 5)))
    os.chmod(f"{directory}/{name}", 0o700)
    show(f"the mode of {name} changes its list", name)
as_user("lists a directory with an empty mask", lambda: os.listdir(f"{directory}/top/dir"))

plain, named = acl((1, 7), (4, 5), (32, 0)), acl((1, 7), (2, 7, USER), (4, 5), (16, 7), (32, 5))
for name, value in (("plain", plain), ("named", named)):
    os.umask(0)
    os.mkdir(f"{directory}/{name}", 0o755)
    os.setxattr(f"{directory}/{name}", DEFAULT, value)
    make_all(name, 0o077)
    make_all(f"{name}/dir", 0)
