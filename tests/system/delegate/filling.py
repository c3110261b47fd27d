"""Fills the only node's disk while a directory is delegated."""
import errno
import os
import threading

from common import HOLDER, TRIES, WORK, errno_of, new_tree, wait_for, write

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


def tree_with_stuck_file():
    """Returns a delegated directory whose file `kept` is closed, and does not fit on the disk."""
    for _ in range(TRIES):
        tree = new_tree()
        fill_disk(tree)
        if errno_of(write, f"{HOLDER}/{tree}/kept", DATA, "wb") == 0:
            return tree
        os.unlink(FILLER)
    raise AssertionError("no write is accepted into the backlog")
