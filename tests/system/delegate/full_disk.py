"""full_disk.py WORK: fills the only node's disk while a directory is delegated."""
import errno
import os

from common import HOLDER, errno_of, must, read, status, wait_for, warning_ended, warning_raised, write
from filling import DATA, FILLER, fill_disk, tree_with_stuck_file

write(f"{HOLDER}/original", b"copied into the tree")
tree = tree_with_stuck_file()

with open(f"{HOLDER}/{tree}/kept", "rb") as file:
    assert errno_of(os.fsync, file.fileno()) == errno.ENOSPC
assert errno_of(write, f"{HOLDER}/{tree}/refused", DATA) == errno.ENOSPC
assert errno_of(os.unlink, f"{HOLDER}/original") == errno.ENOSPC  # it would go before its copy is stored
warning_raised("delegation_stalled")

os.unlink(FILLER)
warning_ended("delegation_stalled")
assert must("get", f"{tree}/kept").encode() == DATA
assert read(f"{HOLDER}/original") == b"copied into the tree"

# No delegation starts while space is low.
fill_disk(tree)


def stays_undelegated(names=iter(range(10000))):
    os.mkdir(f"{HOLDER}/plain{next(names)}")
    return status()["delegations"] == 0


wait_for(stays_undelegated, "a new directory is not delegated")
