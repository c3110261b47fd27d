"""overwrite.py before|during|after FILE COPY: the steps of a test of random writes during an outage.

`before` leaves some patches in the file's record. `during` overwrites most blocks of the first half, so that
the mount would compact its chunks. `after` reads each block: an overwritten one may fail, and no other may."""
import errno
import mmap
import os
import random
import sys

BLOCK = 4096
step, path, copy_path = sys.argv[1:]
blocks = os.path.getsize(copy_path) // BLOCK
rand = random.Random(1)
overwritten = rand.sample(range(blocks // 2), blocks * 7 // 16)
patched = range(blocks - 50, blocks, 10)

if step == "after":
    file, buffer = os.open(path, os.O_RDONLY | os.O_DIRECT), mmap.mmap(-1, BLOCK)
    with open(copy_path, "rb") as copy:
        expected = copy.read()
    failed = 0
    for block in sorted(set(range(blocks)) - set(overwritten)) + overwritten[:20]:
        try:
            os.preadv(file, [buffer], block * BLOCK)
        except OSError as error:
            if error.errno != errno.EIO or block not in overwritten:
                sys.exit(f"block {block}: {error}")
            failed += 1
            continue
        if buffer[:] != expected[block * BLOCK:(block + 1) * BLOCK]:
            sys.exit(f"block {block} has wrong data")
    sys.exit(0 if failed > 0 else "no overwritten block had a single copy")

files = [os.open(name, os.O_WRONLY) for name in (path, copy_path)]
for count, block in enumerate(patched if step == "before" else overwritten):
    data = os.urandom(BLOCK)
    for file in files:
        os.pwrite(file, data, block * BLOCK)
    if count % 100 == 12:
        os.fsync(files[0])
os.fsync(files[0])
