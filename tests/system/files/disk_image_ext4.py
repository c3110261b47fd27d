"""The guest of disk_image_ext4.sh.

write DIR: writes and syncs files for ever, and prints the number of each. Some others come and go.
check DIR: reads those numbers, and compares the files.
"""

import itertools
import os
import random
import sys


def contents(number):
    generator = random.Random(number)
    return generator.randbytes(generator.choice([100, 5000, 20000, 300000]))


def path_of(top, number):
    return f"{top}/{number % 50}/{number}"


def write_synced(path, data):
    with open(path, "wb") as file:
        file.write(data)
        file.flush()
        os.fsync(file.fileno())


def write(top):
    for directory in range(50):
        os.mkdir(f"{top}/{directory}")
    for number in itertools.count():
        write_synced(path_of(top, number), contents(number))
        print(number, flush=True)
        if number % 10 == 0:
            write_synced(f"{top}/passing", contents(number + 1))
            os.unlink(f"{top}/passing")


def check(top):
    numbers = [int(line) for line in sys.stdin if line.endswith("\n")]
    assert numbers
    for number in numbers:
        with open(path_of(top, number), "rb") as file:
            assert file.read() == contents(number), number


{"write": write, "check": check}[sys.argv[1]](sys.argv[2])
