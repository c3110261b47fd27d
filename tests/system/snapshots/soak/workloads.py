"""The workloads. Each one is a generator that performs one step in its own directory, and then yields the
seconds to pause. An operation is repeated until it succeeds, so it must be idempotent."""
import contextlib
import errno
import itertools
import os
import shutil
import time

from bucket import Bucket
from oracle import Journal, digest

RETRY_S = 0.5
BLOCK = 4096


def write_file(path, content, sync=True):
    with open(path, "wb") as file:
        file.write(content)
        if sync:
            file.flush()
            os.fsync(file.fileno())


def make_directory(path):
    """Makes the directory durably: a killed mount with -o delegate would lose a new one."""
    os.makedirs(path, exist_ok=True)
    directory = os.open(path, os.O_RDONLY)
    try:
        os.fsync(directory)
    finally:
        os.close(directory)


def remove_file(path):
    with contextlib.suppress(FileNotFoundError):
        os.unlink(path)


def exists(path):
    """Unlike os.path.exists(), does not take an error for absence."""
    with contextlib.suppress(FileNotFoundError):
        return bool(os.stat(path))
    return False


class QuotaExceeded(Exception):
    """The operation was abandoned. The next operation must set the same names."""


class Worker:
    def __init__(self, name, mount, soak):
        self.name, self.directory = name, f"{soak.work}/{mount}/tree/{name}"
        self.bucket = Bucket(soak.work)
        self.random = soak.random(name)
        self.journal = Journal(soak.work, name)

    def path(self, name):
        return f"{self.directory}/{name}"

    def perform(self, action, result, not_atomic=()):
        """`result` maps names to their contents after the action, or to None. The names in `not_atomic` may
        have other contents in between."""
        self.journal.write("begin", not_atomic=[f"{self.name}/{name}" for name in not_atomic],
                           result={f"{self.name}/{name}": None if content is None else digest(content)
                                   for name, content in result.items()})
        while True:
            try:
                action()
                break
            except OSError as error:
                self.journal.write(errno.errorcode.get(error.errno, "error"), text=str(error))
                if error.errno == errno.EDQUOT and f"tree/{self.name}" in QUOTAS:
                    raise QuotaExceeded from error
                time.sleep(RETRY_S)
        self.journal.write("acknowledged")

    def write(self, name, content, sync=True):
        self.perform(lambda: write_file(self.path(name), content, sync), {name: content}, [name])

    def replace(self, name, content):
        def action():
            write_file(self.path(f"{name}.new"), content)
            os.rename(self.path(f"{name}.new"), self.path(name))
        self.perform(action, {name: content, f"{name}.new": None}, [f"{name}.new"])

    def remove(self, name):
        self.perform(lambda: remove_file(self.path(name)), {name: None})


def change_files(worker, count, sizes, pause):
    while True:
        name, draw = f"f{worker.random.randrange(count)}", worker.random.random()
        content = worker.random.randbytes(worker.random.choice(sizes) + worker.random.randrange(100))
        if draw < 0.2:
            worker.remove(name)
        elif draw < 0.6:
            worker.replace(name, content)
        else:
            worker.write(name, content, sync=draw < 0.8)
        yield pause


def small_files(worker):
    return change_files(worker, 40, [1, 200, 3000, 20000, 33000], 0.3)


def large_files(worker):
    return change_files(worker, 3, [100000, 600000, 1500000], 4)


def clone_file(source, target):
    with open(source, "rb") as old, open(target, "wb") as new:
        while os.copy_file_range(old.fileno(), new.fileno(), 1 << 30):
            pass
        os.fsync(new.fileno())


def clone_files(worker):
    """Writes, clones and deletes files, so that clones outlive their originals."""
    contents = {}
    while True:
        name, draw = f"f{worker.random.randrange(4)}", worker.random.random()
        others = sorted(set(contents) - {name})
        if not others or draw < 0.25:
            contents[name] = worker.random.randbytes(worker.random.choice([200000, 1300000]))
            worker.write(name, contents[name])
        elif draw < 0.8:
            source = worker.random.choice(others)
            contents[name] = contents[source]
            worker.perform(lambda: clone_file(worker.path(source), worker.path(name)), {name: contents[name]}, [name])
        else:
            contents.pop(name, None)
            worker.remove(name)
        yield 4


def disk_image(worker):
    """Overwrites random blocks of one file."""
    image = bytearray(worker.random.randbytes(256 * BLOCK))
    worker.write("image", image)

    def write_blocks(offsets):
        with open(worker.path("image"), "r+b", buffering=0) as file:
            for offset in offsets:
                os.pwrite(file.fileno(), image[offset:offset + BLOCK], offset)
            os.fsync(file.fileno())
    while True:
        offsets = worker.random.sample(range(0, len(image), BLOCK), 4)
        for offset in offsets:
            image[offset:offset + BLOCK] = worker.random.randbytes(BLOCK)
        worker.perform(lambda: write_blocks(offsets), {"image": image}, ["image"])
        yield 1


def log_file(worker):
    """Appends to a file until it has outgrown an inline file, and then deletes it."""
    def append(text, acknowledged):
        with open(worker.path("log"), "ab", buffering=0) as file:
            size = os.fstat(file.fileno()).st_size  # a failed attempt may have appended the line
            file.write(text[max(size, acknowledged):])
            os.fsync(file.fileno())
    while True:
        text = b""
        while len(text) < 60000:
            acknowledged = len(text)
            text += worker.random.randbytes(worker.random.randrange(1, 1500))
            worker.perform(lambda: append(text, acknowledged), {"log": text}, ["log"])
            yield 0.5
        worker.remove("log")


def build_trees(worker):
    """Fills a directory, renames it, and deletes the one before."""
    previous = {}
    for number in itertools.count():
        new, final, old = f"new{number}", f"out{number}", f"out{number - 1}"
        files = {f"d{i % 2}/o{i}": worker.random.randbytes(worker.random.choice([50, 2000, 50000])) for i in range(6)}
        worker.perform(lambda: [make_directory(worker.path(f"{new}/d{i}")) for i in range(2)], {})
        for name, content in files.items():
            worker.write(f"{new}/{name}", content)
        worker.perform(lambda: exists(worker.path(final)) or os.rename(worker.path(new), worker.path(final)),
                       {f"{new}/{name}": None for name in files} |
                       {f"{final}/{name}": content for name, content in files.items()})
        worker.perform(lambda: exists(worker.path(old)) and shutil.rmtree(worker.path(old)),
                       {f"{old}/{name}": None for name in previous})
        previous = files
        yield 5


def fill_quota(worker):
    """Creates files until the directory's quota refuses one, and then deletes them all."""
    while True:
        for count in itertools.count(1):
            try:
                worker.write(f"f{count}", worker.random.randbytes(40000))
            except QuotaExceeded:
                break
            yield 1
        for number in range(count, 0, -1):
            worker.remove(f"f{number}")
        yield 5


def s3_objects(worker):
    """Puts, uploads and deletes objects. Each request goes to another node."""
    bucket = worker.bucket
    while True:
        name, draw = f"o{worker.random.randrange(6)}", worker.random.random()
        key = f"{worker.name}/{name}"
        content = worker.random.randbytes(worker.random.choice([10, 20000, 100000, 1200000]))
        if draw < 0.2:
            worker.perform(lambda: bucket.request("DELETE", key), {name: None})
        elif draw < 0.5:
            worker.perform(lambda: bucket.complete(key, *bucket.upload(key, [content])), {name: content})
        else:
            worker.perform(lambda: bucket.request("PUT", key, body=content), {name: content})
        yield 3


WORKLOADS = {  # name -> (generator, mount or None)
    "small": (small_files, "a"),
    "image": (disk_image, "a"),
    "build": (build_trees, "a"),
    "large": (large_files, "b"),
    "clones": (clone_files, "a"),
    "coded": (clone_files, "b"),
    "log": (log_file, "b"),
    "capped": (fill_quota, "b"),
    "objects": (s3_objects, None),
}
CODED = "tree/coded"
QUOTAS = {"tree": "500M", "tree/capped": "200K"}


def run_workload(name, soak, stop):
    generator, mount = WORKLOADS[name]
    for pause in generator(Worker(name, mount, soak)):
        if stop.wait(pause / 4 if soak.brief else pause):
            return
