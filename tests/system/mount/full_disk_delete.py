"""full_disk_delete.py make|delete DIRECTORY [OTHER]: makes files of every kind, or deletes and empties
them while the disk is full. OTHER is the same directory in a mount that has not made them."""
import errno
import os
import sys

KINDS = {"small": (30000, False), "large": (300000, False), "attributes": (30000, True), "both": (300000, True)}
ACTIONS = ("unlink", "unlink_link", "unlink_open", "truncate", "o_trunc", "ftruncate", "refused")
what, top = sys.argv[1:3]
failures = []


def attribute(path):
    os.setxattr(path, "user.large", os.urandom(20000))


def make(directory):
    os.mkdir(directory)
    for kind, (size, attributes) in KINDS.items():
        for action in ACTIONS:
            path = f"{directory}/{kind}.{action}"
            with open(path, "wb") as file:
                file.write(os.urandom(size))
            if attributes:
                attribute(path)
            if action == "unlink_link":
                os.link(path, path + "2")
    for n in range(150):  # more names than a file record lists itself
        os.link(f"{directory}/large.unlink_link", f"{directory}/name{n}")
    os.mkdir(f"{directory}/dir")
    attribute(f"{directory}/dir")
    os.symlink("x" * 4000, f"{directory}/symlink")
    os.mkfifo(f"{directory}/fifo")


def unlink_open(path):
    fd = os.open(path, os.O_RDWR)
    os.unlink(path)
    os.close(fd)


def ftruncate(path):
    fd = os.open(path, os.O_RDWR)
    os.ftruncate(fd, 0)
    os.fsync(fd)
    os.close(fd)


def o_trunc(path):
    fd = os.open(path, os.O_WRONLY | os.O_TRUNC)
    os.fsync(fd)
    os.close(fd)


def attempt(action, path, left):
    try:
        action(path)
        size = os.lstat(path).st_size if os.path.lexists(path) else None
        if size != left:
            failures.append(f"{path}: size {size}")
    except OSError as error:
        failures.append(f"{path}: {error.strerror}")


def give_up_writing(path):
    """A writer whose data the full disk has refused empties its file."""
    fd = os.open(path, os.O_RDWR)
    try:
        os.pwrite(fd, os.urandom(1 << 20), 1 << 20)
        os.fsync(fd)
        failures.append("the disk is not full")
    except OSError as error:
        assert error.errno == errno.ENOSPC, error
    os.ftruncate(fd, 0)
    os.fsync(fd)
    os.close(fd)


def delete(directory):
    for kind in KINDS:
        path = f"{directory}/{kind}."
        attempt(os.unlink, path + "unlink", None)
        attempt(os.unlink, path + "unlink_link", None)
        attempt(unlink_open, path + "unlink_open", None)
        attempt(lambda name: os.truncate(name, 0), path + "truncate", 0)
        attempt(o_trunc, path + "o_trunc", 0)
        attempt(ftruncate, path + "ftruncate", 0)
        attempt(give_up_writing, path + "refused", 0)
    attempt(os.rmdir, f"{directory}/dir", None)
    for name in os.listdir(directory):
        attempt(os.unlink, f"{directory}/{name}", None)
    attempt(os.rmdir, directory, None)


if what == "make":
    make(f"{top}/own")
    make(f"{top}/foreign")
else:
    delete(f"{top}/own")
    delete(f"{sys.argv[3]}/foreign")
sys.exit("\n".join(failures) or 0)
