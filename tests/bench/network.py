"""network.py all|trees|far MOUNT OTHER DELEGATING HOST TIMES FILES [--json]: what operations on MOUNT take in
round trips to HOST's node; OTHER is the mount of another host, and DELEGATING one with -o delegate.
far: milliseconds of new files."""
import fcntl
import json
import os
import shutil
import socket
import statistics
import subprocess
import sys
import time

what, mount, other, delegating, host = sys.argv[1:6]
times, files, as_json = int(sys.argv[6]), int(sys.argv[7]), "--json" in sys.argv
IDLE_S = 3


def round_trip():
    took = []
    for _ in range(15):
        begun = time.perf_counter()
        socket.create_connection((host, 3001)).close()
        took.append(time.perf_counter() - begun)
    return statistics.median(took)


def redirect(name):
    """As a shell does: dup2 closes one of two descriptors before it writes."""
    first = os.open(name, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o644)
    second = os.dup(first)
    os.close(first)
    os.write(second, b"hello\n")
    os.close(second)


def write_and_sync(name, flags, data):
    file = os.open(name, os.O_WRONLY | flags, 0o644)
    os.write(file, data)
    os.fsync(file)
    os.close(file)


def locked_by_other(name):
    with open(f"{other}/{name}", "r+") as file:
        fcntl.flock(file, fcntl.LOCK_EX)
        fcntl.flock(file, fcntl.LOCK_UN)


def lock(name):
    with open(name, "r+") as file:
        fcntl.flock(file, fcntl.LOCK_EX)
        fcntl.flock(file, fcntl.LOCK_UN)


class Operation:
    """`run` with a new name for each time; `before` is not measured."""

    def __init__(self, name, run, prepare=None, before=None):
        self.name, self.run, self.prepare, self.before = name, run, prepare, before
        self.directory = name.replace(" ", "-")
        self.took = {"in use": [], "idle": []}

    def name_of(self, when, number):
        return f"{self.directory}/{when[:2]}{number}"

    def measure(self, when, number):
        name = self.name_of(when, number)
        if self.before:
            self.before(name)
        begun = time.perf_counter()
        self.run(name)
        self.took[when].append(time.perf_counter() - begun)


def old_of(name):
    return os.path.dirname(name) + "/old"


def deep(name):
    os.makedirs(os.path.dirname(name) + "/a/b/c", exist_ok=True)
    redirect(os.path.dirname(name) + "/a/b/c/old")


OPERATIONS = [
    Operation("echo >new", redirect),
    Operation("echo >existing", lambda name: redirect(old_of(name))),
    Operation("stat four directories deep", lambda name: os.stat(os.path.dirname(name) + "/a/b/c/old"), deep),
    Operation("mkdir", os.mkdir),
    Operation("unlink", os.unlink, redirect),
    Operation("rmdir", os.rmdir, os.mkdir),
    Operation("rename a file", lambda name: os.rename(name, name + "-new"), redirect),
    Operation("rename a directory", lambda name: os.rename(name, name + "-new"), os.mkdir),
    Operation("new file of 4 KiB and fsync", lambda name: write_and_sync(name, os.O_CREAT, b"x" * 4096)),
    Operation("append and fsync", lambda name: write_and_sync(old_of(name), os.O_APPEND, b"more\n")),
    Operation("flock that another mount had just before", lambda name: lock(old_of(name)),
              before=lambda name: locked_by_other(old_of(name))),
]


def measure_operations():
    for operation in OPERATIONS:
        os.mkdir(operation.directory)
        redirect(operation.directory + "/old")
        for number in range(times):
            for when in operation.took:
                if operation.prepare:
                    operation.prepare(operation.name_of(when, number))
    for operation in OPERATIONS:
        for number in range((times + 2) // 3):
            time.sleep(IDLE_S)  # before each: else one would ask for what the next ones need
            operation.measure("idle", number)
    for operation in OPERATIONS:
        redirect(operation.directory + "/warm")
        for number in range(times):
            operation.measure("in use", number)


def measure_trees(work):
    """Small files as a tar file and as a repository."""
    git = ["git", "-c", "user.name=bench", "-c", "user.email=bench@localhost", "-c", "safe.directory=*"]
    tree = f"{work}/tree"
    for number in range(files):
        os.makedirs(f"{tree}/d{number % 10}", exist_ok=True)
        with open(f"{tree}/d{number % 10}/f{number}", "w") as file:
            file.write(f"{number}\n" * 200)
    steps = [
        (f"tar x of {files} files", ["tar", "xf", f"{work}/tree.tar"]),
        (f"git clone of {files} files", git + ["clone", "-q", "--no-hardlinks", tree, "clone"]),
        (f"rm -r of {files} files", ["rm", "-r", "tree"]),
    ]
    subprocess.run(["tar", "-C", work, "-cf", f"{work}/tree.tar", "tree"], check=True)
    subprocess.run(git + ["-C", tree, "init", "-q"], check=True, stderr=subprocess.DEVNULL)
    subprocess.run(git + ["-C", tree, "add", "."], check=True)
    subprocess.run(git + ["-C", tree, "commit", "-qm", "tree"], check=True)
    subprocess.run(git + ["-C", tree, "repack", "-adq"], check=True)
    took = {}
    for top, suffix in ((f"{mount}/default", ""), (f"{delegating}/delegated", ", -o delegate")):
        os.mkdir(f"{other}/{os.path.basename(top)}")  # an existing directory, which is not delegated
        for name, command in steps:
            if command[0] == "rm":
                time.sleep(IDLE_S)  # a delegation has ended by then
            begun = time.perf_counter()
            subprocess.run(command, check=True, cwd=top)
            took[name + suffix] = time.perf_counter() - begun
    return took


def show(figures, rows):
    if as_json:
        print(json.dumps(figures, indent=1))
    else:
        print("\n".join(rows), flush=True)


def tell_operations(trip, trees):
    figures = {"round trip, ms": round(trip * 1000, 1)}
    rows = [f"\n| round trips of {trip * 1000:.1f} ms | in use | idle |", "| --- | --- | --- |"]
    for operation in OPERATIONS if what == "all" else []:
        trips = {when: round(statistics.median(took) / trip, 1) for when, took in operation.took.items()}
        figures[operation.name] = trips
        rows.append(f"| {operation.name} | {trips['in use']} | {trips['idle']} |")
    for name, took in trees.items():
        figures[name] = round(took / trip)
        rows.append(f"| {name} | {figures[name]} | |")
    show(figures, rows)


def tell_far():
    took = []
    for number in range(20 * times):
        begun = time.perf_counter()
        redirect(f"far{number}")
        took.append((time.perf_counter() - begun) * 1000)
    took.sort()
    half, most = round(statistics.median(took), 1), round(took[len(took) * 99 // 100], 1)
    show({"create, a node far away, ms": {"p50": half, "p99": most}},
         [f"\ncreate, p50 / p99, with one of three nodes 50 ms away and the others 1 ms: {half} / {most} ms"])


os.chdir(mount)
if what == "far":
    tell_far()
else:
    if what == "all":
        measure_operations()
    here = os.path.dirname(mount)
    trip = round_trip()
    try:
        tell_operations(trip, measure_trees(here))
    finally:
        shutil.rmtree(f"{here}/tree", ignore_errors=True)
