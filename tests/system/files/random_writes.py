"""random_writes.py write FILE LOG SEED: pieces at random places of a file, an fsync now and then, until
somebody ends it. LOG has each write before it is made, and each fsync that has returned.

random_writes.py check FILE LOG...: the file is one version: what stood there at the last fsync of the
logs, and perhaps the next writes, in their order. LOG is cut there, for a check after the next kill.

random_writes.py get HOST KEY: the value that a node gives a client that knows nothing of chunks."""
import os
import random
import sys

SIZES = [1, 100, 4096, 4096, 4096, 4096, 16384, 300000]


def piece(number, size):
    return random.Random(number).randbytes(size)


def write(name, log_name, seed):
    chance = random.Random(seed)
    file = os.open(name, os.O_RDWR)
    length = os.fstat(file).st_size
    with open(log_name, "a", buffering=1, encoding="ascii") as log:
        number = seed * 1000000
        while True:
            for _ in range(chance.choice([1, 1, 1, 5, 100])):
                size = min(chance.choice(SIZES), length // 300)
                at = chance.randrange(length - size)
                number += 1
                log.write(f"{at} {size} {number}\n")
                os.pwrite(file, piece(number, size), at)
            os.fsync(file)
            log.write("synced\n")


def check(name, log_names):
    with open(name, "rb") as file:
        found = file.read()
    expected = bytearray(len(found))
    for log_name in log_names:
        with open(log_name, encoding="ascii") as log:
            lines = [line.split() for line in log if line.endswith("\n")]
        synced = max((i for i, line in enumerate(lines) if line == ["synced"]), default=-1)
        last = log_name == log_names[-1]
        good = None
        for i, line in enumerate(lines):
            if last and i > synced and expected == found:
                good = i
                break
            if line != ["synced"]:
                at, size, number = map(int, line)
                expected[at:at + size] = piece(number, size)
        if last and good is None:
            good = len(lines) if expected == found else None
        if last and good is None:
            sys.exit(f"{name}: {len(lines)} writes and syncs, the last at {synced}: no version of them")
        if last:
            with open(log_name, "w", encoding="ascii") as log:
                log.writelines(" ".join(line) + "\n" for line in lines[:good])
            print(f"{name}: {synced + 1} lines up to the last fsync, {good - synced - 1} behind it")


def get(host, key):
    from register_load import Client, as_bytes
    answer, status = Client(host).call("CoordinateGet", key, {})
    if status or not answer["found"]:
        sys.exit(f"{key}: {status} {answer}")
    sys.stdout.buffer.write(as_bytes(answer["value"]))


if sys.argv[1] == "get":
    get(sys.argv[2], sys.argv[3])
elif sys.argv[1] == "write":
    write(sys.argv[2], sys.argv[3], int(sys.argv[4]))
else:
    check(sys.argv[2], sys.argv[3:])
