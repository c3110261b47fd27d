"""costs.py WORK MIB FILES: only changes cross the link, and an interrupted run is continued."""
import os
import random
import sys
import time

from sites import Site, bytes_sent, check_delivered, mirror

MIB, FILES = int(sys.argv[2]), int(sys.argv[3])
rng = random.Random(1)
source, target = Site('near', 'tree'), Site('far', 'tree')
big = f'{source.path}/off/big'


def expect_at_most(limit, what, sent):
    print(f'{what}: {sent} bytes', flush=True)
    assert sent <= limit, f'{what} has sent {sent} bytes instead of at most {limit}'


def overwrite(path, offset, size):
    with open(path, 'r+b') as file:
        file.seek(offset)
        file.write(rng.randbytes(size))


def first_run():
    """In the large file, the link breaks, the receiver is terminated, and the state file is lost."""
    os.makedirs(f'{source.path}/off')
    source.run('class', 'tree/off', '--snapshots', 'off')
    with open(big, 'wb') as file:
        for _ in range(MIB):
            file.write(rng.randbytes(1 << 20))
    for victim in 'link', 'term':
        mirror(source, target, relay=[f'victim={victim}', f'bytes={MIB << 18}'], status=3)
    os.unlink(source.state)
    expect_at_most((MIB << 19) + (3 << 20), 'the second half of a file', bytes_sent(source, target))


def renames():
    os.makedirs(f'{source.path}/a/many')
    for number in range(FILES):
        with open(f'{source.path}/a/many/file {number}', 'wb') as file:
            file.write(rng.randbytes(100))
    mirror(source, target)
    os.rename(f'{source.path}/a/many', f'{source.path}/renamed')
    os.rename(big, f'{big}.renamed')
    expect_at_most(10000, f'renaming {FILES} files and {MIB} MiB', bytes_sent(source, target))
    os.rename(f'{big}.renamed', big)


def lost_confirmation():
    overwrite(big, 0, 200000)
    mirror(source, target, relay=['victim=sender', 'confirm=1'], status=-9)
    expect_at_most(10000, 'a run after a lost confirmation', bytes_sent(source, target))


def failback():
    """The former source has a directory without automatic snapshots, which must keep that setting."""
    target.run('receive', 'tree', '--promote')
    overwrite(f'{target.path}/off/big', 12345, 1)
    os.rename(f'{target.path}/renamed', f'{target.path}/off/moved')
    target.store_times()
    expect_at_most(10000, 'the first run in the other direction', bytes_sent(target, source, '--demote'))
    check_delivered(target, source)
    try:
        os.rename(big, f'{source.path}/big')
        sys.exit('the directory has lost its setting')
    except OSError as error:
        assert error.strerror == 'Invalid cross-device link'


first_run()
overwrite(big, (MIB << 19) + 8192, 4096)
expect_at_most(20000, f'one block of {MIB} MiB', bytes_sent(source, target))
renames()
lost_confirmation()
overwrite(big, 1 << 20, 300000)
began = time.monotonic()
mirror(source, target, own=['--bwlimit', '100K'])
assert time.monotonic() - began > 2.5, '--bwlimit does not limit'
failback()
