"""stalls.py WORK stop|kill: what a stopped or killed holder leaves behind. Both parts end the holder."""
import errno
import glob
import os
import shutil
import signal
import subprocess
import sys

from common import (HOLDER, TRIES, WORK, errno_of, must, new_tree, read, send, toystore, wait_for,
                    warning_ended, warning_raised, with_backlog, write)

PLAIN = f"{WORK}/plain"


def stop_with_backlog(change, parent=""):
    """Returns a tree in which `change` has made the name `late` only in the holder, which is stopped."""
    for _ in range(TRIES):
        tree = new_tree(parent)
        if not with_backlog(tree, lambda tree=tree: change(f"{HOLDER}/{tree}"), signal.SIGSTOP):
            continue
        if not os.path.exists(f"{PLAIN}/{tree}/late"):  # waits for the lease
            return tree
        send(signal.SIGCONT, "h")
    raise AssertionError("the holder never has a backlog")


def lost_race():
    files = []

    def change(directory):
        files.append(open(f"{directory}/late", "xb", buffering=0))
        files[-1].write(b"holder\n")
        os.close(os.dup(files[-1].fileno()))

    tree = stop_with_backlog(change)
    write(f"{PLAIN}/{tree}/late", b"visitor\n")
    send(signal.SIGCONT, "h")

    assert errno_of(os.fsync, files[-1].fileno()) == errno.EIO
    files[-1].write(b"goes on\n")
    os.fsync(files[-1].fileno())
    directory = os.open(f"{HOLDER}/{tree}", os.O_RDONLY)
    assert [errno_of(os.fsync, directory) for _ in range(2)] == [errno.EIO, 0]
    os.close(directory)
    for file in files:
        file.close()
    [kept] = glob.glob(f"{PLAIN}/{tree}/late.conflict-*")
    assert read(kept) == b"holder\ngoes on\n"
    assert read(f"{HOLDER}/{tree}/late") == b"visitor\n"
    name = f"{tree}/{os.path.basename(kept)}"
    wait_for(lambda: name in toystore("status").stderr, "status names the conflict file")
    warning_raised("delegation_conflict")
    os.rename(kept, f"{PLAIN}/{tree}/resolved")
    warning_ended("delegation_conflict")


def lost_race_of_closed_file():
    tree = stop_with_backlog(lambda directory: write(f"{directory}/late", b"holder"))
    write(f"{PLAIN}/{tree}/late", b"visitor")
    send(signal.SIGCONT, "h")
    with open(f"{HOLDER}/{tree}/late", "rb") as file:
        assert errno_of(os.fsync, file.fileno()) == errno.EIO
    [kept] = glob.glob(f"{PLAIN}/{tree}/late.conflict-*")
    assert read(kept) == b"holder"


def removed_meanwhile():
    os.makedirs(f"{PLAIN}/old/parent")
    stop_with_backlog(lambda directory: write(f"{directory}/late", b"saved"), "old/parent/")
    for command in (["snapshot", "refused"], ["backup", f"{WORK}/refused.tar"]):
        result = toystore(*command)
        # On a very slow machine the holder has been retired by now, and no longer counts.
        assert (result.returncode == 1 and "mount holder" in result.stderr) or "holder" not in must("members"), result
    shutil.rmtree(f"{PLAIN}/old")
    send(signal.SIGCONT, "h")
    pattern = f"{PLAIN}/old*/parent*/tree*/late"
    wait_for(lambda: glob.glob(pattern), "the late file is reachable")
    assert {read(path) for path in glob.glob(pattern)} == {b"saved"}


def unmount():
    tree = new_tree()
    for number in range(100):
        write(f"{HOLDER}/{tree}/{number}", b"x")
    subprocess.run(["umount", HOLDER], check=True)
    wait_for(lambda: toystore("snapshot", "after").returncode == 0, "a snapshot after the unmount")
    assert len(os.listdir(f"{PLAIN}/{tree}")) == 100


def killed():
    for _ in range(TRIES):
        tree = new_tree()
        with open(f"{HOLDER}/{tree}/synced", "xb") as file:
            file.write(b"durable")
            file.flush()
            os.fsync(file.fileno())
        if with_backlog(tree, lambda tree=tree: write(f"{HOLDER}/{tree}/late", b"lost"), signal.SIGKILL):
            break
    else:
        raise AssertionError("the holder never has a backlog")
    assert read(f"{PLAIN}/{tree}/synced") == b"durable"
    write(f"{PLAIN}/{tree}/new", b"the tree is ordinary")
    shutil.rmtree(f"{PLAIN}/{tree}")


if sys.argv[2] == "stop":
    lost_race()
    lost_race_of_closed_file()
    removed_meanwhile()
    unmount()
else:
    killed()
