"""The writers of release.sh, and the check of what they have written.

load.py write WORK NAME mount DIRECTORY | s3 ADDRESS | command WORD...
    Writes below data/ until WORK/NAME.stop exists, and reads each file back. Any error ends it with status 1.
    Appends each acknowledged change to WORK/journal.
load.py verify JOURNAL DIRECTORY [--final]
    Compares DIRECTORY, a copy of data/, with the journal's permanent files. With --final, the writers have ended,
    so the files that they replace and delete are compared too, and no other file may exist."""
import itertools
import os
import random
import subprocess
import sys
import time

from s3client import Client

DIRECTORIES = ("plain", "coded", "limited")
SIZES = (100, 20_000, 300_000, 3_000, 40_000)  # inline files and files with a record
LARGE = 1_200_000  # two chunks
PERMANENT = range(0, 32, 4)  # the rounds that add a file; few, so that a slow machine does not get more to copy


def contents(seed, size):
    """Half of it can be compressed."""
    return random.Random(seed).randbytes(size // 2).ljust(size, b"x")


class Mount:
    def __init__(self, directory):
        self.top = f"{directory}/data/"

    def put(self, path, data):
        with open(self.top + path + ".new", "wb") as file:
            file.write(data)
        os.rename(self.top + path + ".new", self.top + path)

    def get(self, path):
        with open(self.top + path, "rb") as file:
            return file.read()

    def remove(self, path):
        os.unlink(self.top + path)


class S3:
    def __init__(self, address):
        self.request = Client(address).request

    def put(self, path, data):
        self.request("PUT", "/data/" + path, body=data).expect(200)

    def get(self, path):
        return self.request("GET", "/data/" + path).expect(200).body

    def remove(self, path):
        self.request("DELETE", "/data/" + path).expect(204)


class Command:
    def __init__(self, *words):
        self.words = words

    def run(self, verb, path, data=b""):
        return subprocess.run([*self.words, verb, "data/" + path], input=data, stdout=subprocess.PIPE,
                              check=True).stdout

    def put(self, path, data):
        self.run("put", path, data)

    def get(self, path):
        return self.run("get", path)

    def remove(self, path):
        self.run("rm", path)


def changes(name):
    """Yields the kind of a change, its path, and the size of the file."""
    for number in itertools.count():
        directory, size = DIRECTORIES[number % len(DIRECTORIES)], SIZES[number % len(SIZES)]
        if number in PERMANENT:
            yield "permanent", f"{directory}/{name}-{number}", LARGE if number == 4 else size
        path = f"{directory}/{name}-changing"
        yield ("deleted" if number % 7 == 6 else "replaced"), path, size


def write(work, name, kind, *target):
    store = {"mount": Mount, "s3": S3, "command": Command}[kind](*target)
    with open(f"{work}/journal", "ab", buffering=0) as journal:
        for number, (change, path, size) in enumerate(changes(name)):
            seed = f"{name}.{number}"
            if change == "deleted":
                store.remove(path)
            else:
                store.put(path, contents(seed, size))
                if store.get(path) != contents(seed, size):
                    sys.exit(f"FAIL: {name} reads other contents from {path} than it has written")
            journal.write(f"{change} {path} {size} {seed}\n".encode())
            if os.path.exists(f"{work}/{name}.stop"):
                return
            time.sleep(0.25)


def verify(journal, directory, final=None):
    with open(journal, encoding="ascii") as file:
        last = {path: (change, int(size), seed) for change, path, size, seed in map(str.split, file)}
    wanted = {path: contents(seed, size) for path, (change, size, seed) in last.items()
              if change == "permanent" or (final and change == "replaced")}
    problems = [] if wanted else ["the journal is empty"]
    for path, data in wanted.items():
        try:
            with open(f"{directory}/{path}", "rb") as file:
                if file.read() != data:
                    problems.append(f"{path} has other contents")
        except OSError as error:
            problems.append(f"{path}: {error.strerror}")
    if final:
        listed = {f"{parent}/{name}" for parent in DIRECTORIES for name in os.listdir(f"{directory}/{parent}")}
        problems += [f"{path} is wrongly {'listed' if path in listed else 'not listed'}" for path in listed ^ set(wanted)]
    if problems:
        sys.exit(f"FAIL: {directory}: {len(problems)} problems: {'; '.join(problems[:10])}")


{"write": write, "verify": verify}[sys.argv[1]](*sys.argv[2:])
