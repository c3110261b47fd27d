"""features.py WORK: large files, clones, links, attributes, locks, quotas and classes in delegated trees."""
import errno
import fcntl
import os
import random
import shutil
import subprocess

from common import HOLDER, WORK, errno_of, must, new_tree, read, status, toystore, wait_for, write

PLAIN = f"{WORK}/plain"
LARGE = random.Random(1).randbytes(1500000)


def fill_and_check(parent):
    tree = new_tree(parent)
    here, there = f"{HOLDER}/{tree}", f"{PLAIN}/{tree}"
    os.makedirs(f"{here}/a/b")
    write(f"{here}/a/large", LARGE)
    write(f"{here}/a/small", b"small")
    with open(f"{here}/a/large", "rb") as source, open(f"{here}/clone", "xb") as clone:
        while os.copy_file_range(source.fileno(), clone.fileno(), len(LARGE)):
            pass
    os.link(f"{here}/a/small", f"{here}/a/b/link")
    os.rename(f"{here}/a/large", f"{here}/large")
    os.symlink("large", f"{here}/symlink")
    write(f"{here}/temporary", b"renamed")
    os.rename(f"{here}/temporary", f"{here}/final")
    write(f"{here}/deleted", LARGE[:100000])
    os.unlink(f"{here}/deleted")
    for path in ("", "a", "final"):
        os.setxattr(f"{here}/{path}", "user.colour", b"blue")
        os.chmod(f"{here}/{path}", 0o750)
    with open(f"{here}/lock", "xb") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        with open(f"{there}/lock", "rb") as rival:
            assert errno_of(fcntl.flock, rival, fcntl.LOCK_EX | fcntl.LOCK_NB) == errno.EAGAIN
    assert sorted(os.listdir(there)) == ["a", "clone", "final", "large", "lock", "symlink"]
    assert read(f"{there}/symlink") == read(f"{there}/clone") == LARGE
    assert read(f"{there}/a/b/link") == b"small" and os.stat(f"{there}/a/small").st_nlink == 2
    for path in ("", "a", "final"):
        assert os.getxattr(f"{there}/{path}", "user.colour") == b"blue"
        assert os.stat(f"{there}/{path}").st_mode & 0o777 == 0o750
    return tree


for directory in ("transient", "coded", "limited"):
    os.mkdir(f"{PLAIN}/{directory}")
must("class", "transient", "--snapshots", "off")
must("config", "stripe", "2")
wait_for(lambda: toystore("class", "coded", "coded").returncode == 0, "the class is set")
must("quota", "limited", "1G", "20")
trees = [fill_and_check(parent) for parent in ("", "transient/", "coded/")]
must("snapshot", "all")
for tree in trees:
    assert read(f"{PLAIN}/.toystore/at/all/{tree}/large") == LARGE


def quota_refuses():
    tree = new_tree("limited/")
    return any(errno_of(write, f"{HOLDER}/{tree}/{number}", b"x") == errno.EDQUOT for number in range(30))


wait_for(quota_refuses, "the quota is enforced")

# Renaming a directory, and removing a whole tree.
tree = new_tree()
os.makedirs(f"{HOLDER}/{tree}/old/inner")
write(f"{HOLDER}/{tree}/old/inner/file", b"moved")
os.rename(f"{HOLDER}/{tree}/old", f"{HOLDER}/{tree}/new")
os.rename(f"{HOLDER}/{tree}", f"{HOLDER}/renamed")
assert read(f"{PLAIN}/renamed/new/inner/file") == b"moved"
tree = new_tree()
shutil.copytree(f"{HOLDER}/renamed", f"{HOLDER}/{tree}/copy")
shutil.rmtree(f"{HOLDER}/{tree}")
assert not os.path.exists(f"{PLAIN}/{tree}")

# More names than a batch or a listing page holds.
tree = new_tree()
for number in range(1200):
    write(f"{HOLDER}/{tree}/{number}", b"")
assert len(os.listdir(f"{HOLDER}/{tree}")) == 1200 == len(os.listdir(f"{PLAIN}/{tree}"))

# An idle delegation ends by itself.
new_tree()
wait_for(lambda: status()["delegations"] == 0, "the delegations end")
subprocess.run(["umount", HOLDER], check=True)
