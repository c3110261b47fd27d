"""lock_counter.py FILE NAME TIMES: raises this worker's number in a file that others change, too, each
time under flock(2), until it has been raised so often. What failed is looked at again: it may have
happened all the same."""
import fcntl
import json
import os
import sys
import time

path, name, times = sys.argv[1], sys.argv[2], int(sys.argv[3])


def raise_once(expected):
    """The number of this worker, raised unless it is `expected` already."""
    fd = os.open(path, os.O_RDWR)
    try:
        fcntl.flock(fd, fcntl.LOCK_EX)
        counts = json.loads(os.pread(fd, 4096, 0) or b"{}")
        if counts.get(name, 0) < expected:
            counts[name] = counts.get(name, 0) + 1
            os.pwrite(fd, json.dumps(counts).ljust(400).encode(), 0)
            os.fsync(fd)
        return counts[name]
    finally:
        os.close(fd)


done = 0
end = time.monotonic() + 600
while done < times:
    try:
        done = raise_once(done + 1)
    except OSError as error:
        if time.monotonic() > end:
            sys.exit(f"{name} has raised it {done} times: {error}")
        time.sleep(0.1)
