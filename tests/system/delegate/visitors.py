"""visitors.py WORK: reads, lists and creates names in delegated directories through every entry point."""
import errno
import io
import os
import socket
import subprocess
import tarfile
import threading
import urllib.request

import s3client
from common import HOLDER, NODE, WORK, errno_of, must, new_tree, read, status, write

DATA = b"closed before the visit"
HOLDER_NODE = "127.0.0.8:3001"


def rpc(address, method, *words):
    """Makes a MessagePack-RPC call with short strings, and returns the reply's bytes."""
    def text(word):
        return bytes([0xd9, len(word)]) + word.encode()

    host, port = address.split(":")
    with socket.create_connection((host, int(port)), timeout=60) as connection:
        connection.sendall(b"\x94\x00\x01" + text(method) + bytes([0x90 + len(words)]) + b"".join(map(text, words)))
        return connection.recv(65536)


def http(host, path):
    with urllib.request.urlopen(f"http://{host}:8001/{path}", timeout=60) as response:
        return response.read()


def backup(path, *options):
    archive = subprocess.run(["toystore", "--node", NODE, "backup", *options, "-", os.path.dirname(path)],
                             stdout=subprocess.PIPE, check=True).stdout
    with tarfile.open(fileobj=io.BytesIO(archive)) as tar:
        return b"".join(tar.extractfile(member).read() for member in tar if member.isfile())


def snapshot(path):
    name = path.split("/")[1]
    must("snapshot", name)
    return must("get", path, "--at", name).encode()


def after_listing(path):
    """Enters the directory from a listing of its parent, whose entries the kernel caches."""
    os.listdir(f"{WORK}/plain/bucket")
    return read(f"{WORK}/plain/{path}")


s3 = s3client.Client("127.0.0.2:9000")
READERS = {
    **{f"the mount {mount}": lambda path, mount=mount: read(f"{WORK}/{mount}/{path}")
       for mount in ("plain", "other", "uncached", "exported")},
    "a read-only mount of a subdirectory": lambda path: read(f"{WORK}/part/{path.partition('/')[2]}"),
    "a mount that lists the parent": after_listing,
    "a raw get": lambda path: rpc(NODE, "CoordinateGet", path),
    "a raw get at the holder": lambda path: rpc(HOLDER_NODE, "CoordinateGet", path),
    "HTTP": lambda path: http("127.0.0.9", path),
    "HTTP at the holder": lambda path: http("127.0.0.8", path),
    "S3": lambda path: s3.request("GET", f"/{path}").body,
    "the command line": lambda path: must("get", path).encode(),
    "backup": backup,
    "backup --live": lambda path: backup(path, "--live"),
    "a snapshot": snapshot,
}
LISTERS = {
    "a raw listing": lambda directory: rpc(NODE, "CoordinateList", directory),
    "an S3 listing": lambda directory: s3.request("GET", "/bucket", {"prefix": "tree"}).body,
}


def closed_file():
    """Returns the path of a file that is probably still in the backlog."""
    directory = f"{new_tree('bucket/')}/a/b"
    os.makedirs(f"{HOLDER}/{directory}")
    name = f"file{directory.split('/')[1]}"
    write(f"{HOLDER}/{directory}/{name}", DATA)
    return f"{directory}/{name}"


for what, reader in READERS.items():
    assert DATA in reader(closed_file()), what
for what, lister in LISTERS.items():
    directory, name = os.path.split(closed_file())
    assert name.encode() in lister(directory), what

# The holder sees what a visitor writes, also one in its own process.
for address in (NODE, HOLDER_NODE):
    path = closed_file()
    assert b"OK" in rpc(address, "CoordinatePut", path, "replaced")
    assert read(f"{HOLDER}/{path}") == b"replaced", address

# O_EXCL has one winner.
for _ in range(20):
    tree, results = new_tree(), []
    racers = [threading.Thread(target=lambda mount=mount: results.append(errno_of(write, f"{mount}/{tree}/lock", b"")))
              for mount in (f"{WORK}/other", HOLDER)]
    for racer in racers:
        racer.start()
    for racer in racers:
        racer.join()
    conflicts = [name for name in os.listdir(f"{HOLDER}/{tree}") if ".conflict-" in name]  # only after a stall
    assert sorted(results) == [0, errno.EEXIST] or conflicts, results

# A file that is moved into a tree is not lost to a mount that has it open.
write(f"{HOLDER}/log", b"one\n")
with open(f"{WORK}/plain/log", "ab", buffering=0) as log:
    tree = new_tree()
    os.rename(f"{HOLDER}/log", f"{HOLDER}/{tree}/log")
    log.write(b"two\n")
assert read(f"{HOLDER}/{tree}/log") == b"one\ntwo\n"

for mount in ("plain", "uncached", "exported"):
    os.mkdir(f"{WORK}/{mount}/made_by_{mount}")
    assert status(f"{WORK}/{mount}")["delegations"] == 0, mount
