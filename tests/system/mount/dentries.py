"""dentries.py A B PID ADDRESS: changes directories whose entries the kernel has cached for the mount A,
and checks that A shows each change at once. B is a second mount; PID and ADDRESS belong to A.

Each case uses new directories, because a changed one is not cached again for a second. The checks
hold on a kernel that caches nothing, too."""
import ctypes
import json
import multiprocessing
import os
import platform
import select
import signal
import stat
import subprocess
import sys
import time

a, b, pid, address = sys.argv[1], sys.argv[2], int(sys.argv[3]), sys.argv[4]
ROUNDS = 4
libc = ctypes.CDLL(None, use_errno=True)


def check(condition, what):
    if not condition:
        sys.exit(f"FAIL: {what}")


def make_busy(path):
    for _ in range(40):
        os.stat(f"{a}/{path}")


def lease_answers():
    with open(f"{a}/.toystore/metrics") as metrics:
        return json.load(metrics)["lease_answers"]


def walks_need_no_lookups():
    """Without the cache, each of the four names costs one answer from the node's lease cache."""
    os.makedirs(f"{b}/w/x/y/z")
    deadline = time.monotonic() + 60
    while True:
        before = lease_answers()
        for _ in range(500):
            os.stat(f"{a}/w/x/y/z")
        answers = lease_answers() - before
        if answers < 500:
            return
        check(time.monotonic() < deadline, f"{answers} lookups for 500 walks through four directories")


def remote_rename(top):
    os.rename(f"{b}/{top}/d", f"{b}/{top}/e")
    check(not os.path.exists(f"{a}/{top}/d"), "a directory that another mount renamed has its old name")


def remote_rmdir(top):
    os.rmdir(f"{b}/{top}/d")
    check(not os.path.exists(f"{a}/{top}/d"), "a directory that another mount removed is there")


def remote_replace(top):
    os.rename(f"{b}/{top}/full", f"{b}/{top}/d")
    check(os.path.exists(f"{a}/{top}/d/inside"), "a directory that another mount replaced is the old one")


def remote_chmod(top):
    os.chmod(f"{b}/{top}/d", 0o700)
    check(stat.S_IMODE(os.stat(f"{a}/{top}/d").st_mode) == 0o700, "a directory has its old mode")


def rmdir_through_own_node(top):
    """The replicas send no recall for a change that the mount's own node makes."""
    subprocess.run(["toystore", "--node", address, "rm", f"{top}/d"], check=True)
    check(not os.path.exists(f"{a}/{top}/d"), "a directory that was removed through the mount's node is there")


def local_then_remote_rename(top):
    """The kernel keeps an entry's timeout when it renames the entry."""
    os.rename(f"{a}/{top}/d", f"{a}/{top}/e")
    os.rename(f"{b}/{top}/e", f"{b}/{top}/f")
    check(not os.path.exists(f"{a}/{top}/e"), "a directory that both mounts renamed has its second name")


def each_change_is_seen():
    changes = [remote_rename, remote_rmdir, remote_replace, remote_chmod, rmdir_through_own_node,
               local_then_remote_rename]
    for change in changes:
        for number in range(ROUNDS):
            top = f"{change.__name__}{number}"
            maker = a if number % 2 else b  # A then has a lease on the listing, or on the key
            os.makedirs(f"{maker}/{top}/full/inside")
            os.mkdir(f"{maker}/{top}/d")
            make_busy(f"{top}/d")
            change(top)


def mounts_and_working_directories_stay():
    os.makedirs(f"{b}/kept/d/point")
    subprocess.run(["mount", "-t", "tmpfs", "tmpfs", f"{a}/kept/d/point"], check=True)
    os.chdir(f"{a}/kept/d")
    make_busy("kept/d/point")
    for path in ("kept", "kept/d", "kept/d/point"):
        os.chmod(f"{b}/{path}", 0o750)
    check(os.path.ismount(f"{a}/kept/d/point"), "a recall has unmounted a file system")
    check(os.getcwd() == f"{a}/kept/d", "a recall has detached a working directory")
    os.chdir("/")
    subprocess.run(["umount", f"{a}/kept/d/point"], check=True)


def stopped_mount_shows_no_old_entry():
    os.makedirs(f"{b}/stopped/d")
    make_busy("stopped/d")
    os.kill(pid, signal.SIGSTOP)
    try:
        os.rename(f"{b}/stopped/d", f"{b}/stopped/e")  # waits for the lease to end
        walker = subprocess.Popen(["test", "-e", f"{a}/stopped/d"])
    finally:
        os.kill(pid, signal.SIGCONT)
    check(walker.wait() == 1, "a mount that was stopped shows a directory under its old name")


def keep_busy(mount, number, stop):
    """Holds the parent's lock in the kernel for much of the time, and walks through its directories."""
    while not stop.is_set():
        for name in range(ROUNDS):
            for _ in range(20):
                os.path.exists(f"{mount}/shared/d{name}")
        os.mkdir(f"{mount}/shared/own{number}")
        os.rmdir(f"{mount}/shared/own{number}")


def busy_parents_do_not_deadlock():
    for name in range(ROUNDS):
        os.makedirs(f"{b}/shared/d{name}")
    stop = multiprocessing.Event()
    workers = [multiprocessing.Process(target=keep_busy, args=(mount, number, stop), daemon=True)
               for number, mount in enumerate((a, b))]
    for worker in workers:
        worker.start()
    for name in range(ROUNDS):
        changer, other = (a, b) if name % 2 else (b, a)
        for _ in range(40):
            os.stat(f"{other}/shared/d{name}")
        os.rename(f"{changer}/shared/d{name}", f"{changer}/shared/e{name}")
        check(not os.path.exists(f"{other}/shared/d{name}"), "a busy mount shows an old name")
    stop.set()
    for worker in workers:
        worker.join()
        check(worker.exitcode == 0, "a process that shared a parent has failed")


def watch_through_cached_entry():
    """A process adds a watch without any request of its own, and still gets the remote changes."""
    os.makedirs(f"{b}/watched/d")
    to_watcher, to_parent = multiprocessing.Event(), multiprocessing.Event()

    def watch():
        instance = libc.inotify_init()
        to_watcher.wait()
        check(libc.inotify_add_watch(instance, f"{a}/watched/d".encode(), 0x100) >= 0, "no watch")  # IN_CREATE
        to_parent.set()
        check(select.select([instance], [], [], 60)[0], "a watch on a cached directory gets no event")
        check(b"new" in os.read(instance, 4096), "a watch on a cached directory gets a wrong event")

    watcher = multiprocessing.Process(target=watch)
    watcher.start()
    make_busy("watched/d")
    to_watcher.set()
    check(to_parent.wait(60), "the watcher has failed")
    os.mkdir(f"{b}/watched/d/new")
    watcher.join()
    check(watcher.exitcode == 0, "the watcher has failed")


multiprocessing.set_start_method("fork")
if tuple(int(part) for part in platform.release().split("-")[0].split(".")[:2]) >= (6, 5):
    walks_need_no_lookups()
each_change_is_seen()
mounts_and_working_directories_stay()
stopped_mount_shows_no_old_entry()
busy_parents_do_not_deadlock()
watch_through_cached_entry()
