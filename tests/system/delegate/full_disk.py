"""full_disk.py WORK: fills the only node's disk while a directory is delegated."""
import errno
import os
import threading

from common import HOLDER, TRIES, WORK, errno_of, must, new_tree, read, status, wait_for, write

FILLER = f"{WORK}/d1/.filler"
DATA = b"0123456789" * 2000


def fill_disk(tree):
    """Leaves 4 MiB, which is less than the node's reserve, and keeps the delegation in use meanwhile."""
    def fill():
        space = os.statvfs(f"{WORK}/d1")
        with open(FILLER, "wb") as file:
            os.posix_fallocate(file.fileno(), 0, space.f_bavail * space.f_frsize - (4 << 20))
        wait_for(lambda: errno_of(write, f"{HOLDER}/probe", DATA, "wb") == errno.ENOSPC, "the disk is full")

    filler = threading.Thread(target=fill)
    filler.start()
    while filler.is_alive():
        errno_of(write, f"{HOLDER}/{tree}/busy", b"x", "wb")  # small enough for the reserve
        filler.join(0.1)


def has_warning():
    return "delegation_stalled" in [trouble["what"] for trouble in status()["troubles"]]


write(f"{HOLDER}/original", b"copied into the tree")
for _ in range(TRIES):
    tree = new_tree()
    fill_disk(tree)
    if errno_of(write, f"{HOLDER}/{tree}/kept", DATA, "wb") == 0:
        break
    os.unlink(FILLER)
else:
    raise AssertionError("no write is accepted into the backlog")

with open(f"{HOLDER}/{tree}/kept", "rb") as file:
    assert errno_of(os.fsync, file.fileno()) == errno.ENOSPC
assert errno_of(write, f"{HOLDER}/{tree}/refused", DATA) == errno.ENOSPC
assert errno_of(os.unlink, f"{HOLDER}/original") == errno.ENOSPC  # it would go before its copy is stored
assert has_warning()

os.unlink(FILLER)
wait_for(lambda: not has_warning(), "the backlog is published")
assert must("get", f"{tree}/kept").encode() == DATA
assert read(f"{HOLDER}/original") == b"copied into the tree"

# No delegation starts while space is low.
fill_disk(tree)


def stays_undelegated(names=iter(range(10000))):
    os.mkdir(f"{HOLDER}/plain{next(names)}")
    return status()["delegations"] == 0


wait_for(stays_undelegated, "a new directory is not delegated")
