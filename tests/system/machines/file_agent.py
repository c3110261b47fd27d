"""file_agent.py DIRECTORY: makes the calls of writers.py on a machine. Each line of input and output is JSON.

Files consist of blocks whose content follows from the file's name and a version, so a reply needs only the versions.
Every change ends with fsync."""

import json
import os
import random
import sys

BLOCK_BYTES = 4000  # no divisor of a page or a chunk
CORRUPT = -1


def block_of(name, version, index):
    return version.to_bytes(8, "big") + random.Random(f"{name} {version} {index}").randbytes(BLOCK_BYTES - 8)


def store(directory, name, flags, data):
    with open(os.open(name, os.O_WRONLY | os.O_CREAT | flags, 0o644, dir_fd=directory), "wb") as file:
        file.write(data)
        file.flush()
        os.fsync(file.fileno())


def content_of(name, version, blocks):
    return b"".join(block_of(name, version, index) for index in range(blocks))


def overwrite(directory, name, version, blocks):
    store(directory, name, 0, content_of(name, version, blocks))


def replace(directory, name, version, blocks):
    store(directory, f"{name}.{version}", os.O_EXCL, content_of(name, version, blocks))
    os.rename(f"{name}.{version}", name, src_dir_fd=directory, dst_dir_fd=directory)
    os.fsync(directory)


def append(directory, name, version, _blocks):
    store(directory, name, os.O_APPEND, block_of(name, version, 0))


def remove(directory, name, _version, _blocks):
    os.unlink(name, dir_fd=directory)
    os.fsync(directory)


def read(directory, name, is_log):
    """Returns the version of each block, or None if the file is absent."""
    try:
        with open(os.open(name, os.O_RDONLY, dir_fd=directory), "rb") as file:
            data = file.read()
    except FileNotFoundError:
        return None
    versions = []
    for index, offset in enumerate(range(0, len(data), BLOCK_BYTES)):
        block = data[offset:offset + BLOCK_BYTES]
        version = int.from_bytes(block[:8], "big")
        versions.append(version if block == block_of(name, version, 0 if is_log else index) else CORRUPT)
    return versions


def serve(path, call, *arguments):
    # While nothing is mounted, this open fails, so that no file looks absent.
    directory = os.open(path, os.O_RDONLY | os.O_DIRECTORY)
    try:
        return {f.__name__: f for f in (overwrite, replace, append, remove, read)}[call](directory, *arguments)
    finally:
        os.close(directory)


for line in sys.stdin:
    try:
        reply = {"result": serve(sys.argv[1], *json.loads(line))}
    except OSError as error:
        reply = {"error": str(error)}
    print(json.dumps(reply), flush=True)
