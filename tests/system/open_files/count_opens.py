"""count_opens.py MOUNT: counts the requests of the mount while it opens and reads the files in MOUNT/tree/*/."""
import contextlib
import json
import os
import sys
import time
from collections.abc import Iterator
from pathlib import Path

MOUNT = Path(sys.argv[1])
ANNOUNCED_S = 4  # a file is announced within 2.5 s


def requests() -> int:
    return int(json.loads((MOUNT / ".toystore/metrics").read_text())["rpc_calls"])


@contextlib.contextmanager
def counted(row: str, then_s: int = 0) -> Iterator[None]:
    before = requests()
    yield
    time.sleep(then_s)
    print(row, requests() - before)


paths = sorted(MOUNT.glob("tree/*/*"))
time.sleep(ANNOUNCED_S)
fds = [os.open(path, os.O_RDONLY) for path in paths[:10]]
with counted("closed_after_1_s", ANNOUNCED_S):
    time.sleep(1)
    for fd in fds:
        os.close(fd)
fds = [os.open(path, os.O_RDONLY) for path in paths]
with counted("after_the_opens", ANNOUNCED_S):
    pass
with counted("idle_10_s", 10):
    pass
with counted("reads"):
    for fd in fds[:1000]:
        os.pread(fd, 4096, 0)
with counted("closes", ANNOUNCED_S):
    for fd in fds:
        os.close(fd)
