"""sizes.py WRITER READER: one mount's files, read in another one right after each change.

The kernel keeps what it was told of a file for some milliseconds: never so that a reader who comes
after a change, or in the middle of one, gets the new bytes cut at the old size."""
import hashlib
import os
import random
import sys
import threading

writer, reader = sys.argv[1:]
ROUNDS = 150
failures = []
random.seed(1)


def read_whole(path):
    fd = os.open(path, os.O_RDONLY)
    size, parts = os.fstat(fd).st_size, []
    while part := os.read(fd, 1 << 17):
        parts.append(part)
    os.close(fd)
    return size, b"".join(parts)


def change(path, content):
    """Returns what the file holds now."""
    more = os.urandom(random.randrange(1, 5000))
    how = random.choice(["append", "replace", "truncate"])
    if how == "append":
        with open(path, "ab") as file:
            file.write(more)
        return content + more
    if how == "replace":
        content = os.urandom(len(content) // 2) + more
        with open(path, "wb") as file:
            file.write(content)
        return content
    size = random.randrange(len(content) + 5000)
    os.truncate(path, size)
    return content[:size].ljust(size, b"\0")


def read_after_changes(start):
    name, content = f"after-{start}", b"x" * start
    with open(f"{writer}/{name}", "wb") as file:
        file.write(content)
    for turn in range(ROUNDS):
        os.stat(f"{reader}/{name}")  # the kernel has just been told
        content = change(f"{writer}/{name}", content)
        size, got = read_whole(f"{reader}/{name}")
        if size != len(content) or got != content:
            failures.append(f"{name}, {turn}: {size} and {len(got)} bytes of {len(content)}")


def replace(path):
    body = os.urandom(random.choice([50, 5000, 40000, 300000]) + random.randrange(1000))
    with open(path, "wb") as file:
        file.write(hashlib.sha1(body).digest() + body)


def read_during_changes():
    path, over = f"{writer}/during", threading.Event()

    def keep_replacing():
        while not over.is_set():
            replace(path)

    replace(path)
    thread = threading.Thread(target=keep_replacing)
    thread.start()
    for turn in range(10 * ROUNDS):
        _, got = read_whole(f"{reader}/during")
        if hashlib.sha1(got[20:]).digest() != got[:20]:
            failures.append(f"during, {turn}: {len(got)} bytes are no version of the file")
    over.set()
    thread.join()


def make_longer_here_and_there():
    """Whoever preallocates or truncates to more cuts nothing off that came through another mount."""
    for name, grow in ("preallocated", os.posix_fallocate), ("truncated", lambda fd, _, size: os.truncate(fd, size)):
        here = os.open(f"{writer}/{name}", os.O_RDWR | os.O_CREAT)
        os.write(here, b"first")
        grow(here, 0, 100000)
        with open(f"{reader}/{name}", "wb") as there:
            there.write(b"B" * 200000)
        os.close(here)
        size, got = read_whole(f"{reader}/{name}")
        if got != b"first" + b"B" * 199995:
            failures.append(f"{name} here and written there: {size} bytes, {got[:20]}")


for start in (10, 40000, 300000):
    read_after_changes(start)
make_longer_here_and_there()
read_during_changes()
print("\n".join(failures[:10]))
sys.exit(1 if failures else 0)
