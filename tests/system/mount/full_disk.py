"""full_disk.py DIRECTORY FILLER: a program writes until the disk is full; somebody removes FILLER,
which makes room, and it goes on where it was refused."""
import errno
import os
import random
import sys

directory, filler = sys.argv[1:]
PIECES = 80  # more than a mount keeps in memory
pieces = [random.Random(i).randbytes(1 << 20) for i in range(PIECES)]
appends = os.path.basename(filler) == "append"
refused = 0


def insist(call, *arguments):
    global refused
    while True:
        try:
            return call(*arguments)
        except OSError as error:
            assert error.errno == errno.ENOSPC, error
            refused += 1
            if os.path.exists(filler):
                os.remove(filler)


def write_all(fd, piece, offset):
    while piece:  # of one that meets the full disk, a part may be written
        done = insist(os.write, fd, piece) if appends else insist(os.pwrite, fd, piece, offset)
        piece, offset = piece[done:], offset + done


path = f"{directory}/written"
fd = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_TRUNC | (os.O_APPEND if appends else 0))
for i, piece in enumerate(pieces):
    write_all(fd, piece, i << 20)
insist(os.fsync, fd)
os.close(fd)
with open(path, "rb") as file:
    missing = [i for i, piece in enumerate(pieces) if file.read(len(piece)) != piece]
os.remove(path)
print(f"refused {refused} times; missing: {missing}")
sys.exit(0 if refused > 0 and not missing else 1)
