"""changes.py WORK SEED ROUNDS: after random changes of a tree, the mirror equals it.

In most rounds the receiver is first killed while it applies the changes. Then it gets local changes, which it
must name and keep until it may discard them; or it is promoted, and the two sides change their roles."""
import contextlib
import ctypes
import os
import random
import shutil
import stat
import subprocess
import sys

import trees
from sites import Site, check_cut, check_delivered, expect_equal, facts, mirror

STAGING = b'.toystore-mirror-'
rng = random.Random(int(sys.argv[2]))


def pick(top, test=lambda path: True):
    return rng.choice([path for below in trees.paths_below(top)
                       if STAGING not in below and test(path := top + b'/' + below)])


def is_regular(path):
    return stat.S_ISREG(os.lstat(path).st_mode)


def new_name(top):
    directory = pick(top, trees.is_directory) if rng.random() < 0.7 else top
    return directory + b'/' + rng.choice(trees.NAMES)


def rename(top):
    os.rename(pick(top), new_name(top))


def rotate(top):
    """Swaps two entries, or moves three in a cycle."""
    paths = [pick(top) for _ in range(rng.choice([1, 2]))]
    first = pick(top)
    for other in paths:
        ctypes.CDLL(None).renameat2(-100, first, -100, other, 2)  # RENAME_EXCHANGE


def move_into_child(top):
    child = pick(top, lambda path: trees.is_directory(path) and os.path.dirname(path) != top)
    parent = os.path.dirname(child)
    os.rename(child, top + b'/lifted')
    os.rename(parent, top + b'/lifted/former parent')
    os.rename(top + b'/lifted', parent)


def overwrite(top):
    path = pick(top, is_regular)
    before = os.stat(path)
    with open(path, 'r+b') as file:
        file.seek(rng.randrange(before.st_size + 1))
        file.write(rng.randbytes(rng.choice([1, 5000, 70000])))
    if rng.random() < 0.5:
        os.utime(path, ns=(before.st_atime_ns, before.st_mtime_ns))


def resize_or_punch(top):
    path = pick(top, is_regular)
    if rng.random() < 0.5:
        os.truncate(path, rng.choice([0, 100, 50000, 2 << 20]))
    else:
        subprocess.run(['fallocate', '-p', '-o', '4096', '-l', '16384', path], check=True)


def replace_by_copy(top):
    path = pick(top, is_regular)
    shutil.copyfile(path, top + b'/copy')
    os.rename(top + b'/copy', path)


def remove(top):
    path = pick(top)
    (shutil.rmtree if trees.is_directory(path) else os.unlink)(path)


def remove_xattr(top):
    path = pick(top, lambda path: os.listxattr(path, follow_symlinks=False))
    os.removexattr(path, rng.choice(os.listxattr(path)))


def add_entry(top):
    if not any(name.startswith(STAGING) for name in os.listdir(top)):
        trees.add_entry(rng, top)


def add_special(top):
    os.mknod(new_name(top), rng.choice([stat.S_IFSOCK, stat.S_IFCHR]) | 0o640, os.makedev(1, 3))


CHANGES = [rename, rename, rotate, move_into_child, overwrite, overwrite, resize_or_punch, replace_by_copy, remove,
           remove_xattr, add_special, *[add_entry] * 5,
           lambda top: os.link(pick(top, lambda path: not trees.is_directory(path)), new_name(top),
                               follow_symlinks=False),
           lambda top: trees.set_attributes(rng, pick(top)), lambda top: trees.set_time(rng, pick(top))]


def change(site, count):
    for _ in range(count):
        with contextlib.suppress(OSError, IndexError):  # such as a directory into itself, or nothing to pick
            rng.choice(CHANGES)(os.fsencode(site.path))
    site.store_times()


def interrupt(source, target):
    requests = rng.randrange(1, 120)
    status = mirror(source, target, relay=['victim=receiver', f'requests={requests}'], status=None).returncode
    print(f'killed after {requests} requests: status {status}, {target.snapshots()}', flush=True)
    assert status in (0, 3)
    check_cut(source, target)


def change_locally(source, target):
    """Overwrites one byte without a trace in size or time, or creates a file."""
    top = os.fsencode(target.path)
    files = [path for below in trees.paths_below(top) if STAGING not in below
             and is_regular(path := top + b'/' + below) and os.stat(path).st_size > 0]
    if files and rng.random() < 0.7:
        path, words = rng.choice(files), 'contents changed'
        before = os.stat(path)
        with open(path, 'r+b', buffering=0) as file:
            os.pwrite(file.fileno(), bytes([file.read(1)[0] ^ 1]), 0)
        os.utime(path, ns=(before.st_atime_ns, before.st_mtime_ns))
    else:
        path, words = top + b'/local', 'local: created'
        trees.write_file(rng, path)
    with open(path, 'rb') as file:
        contents = file.read()
    assert words in mirror(source, target, status=1).stderr
    with open(path, 'rb') as file:
        assert file.read() == contents
    change(target, 8)
    mirror(source, target, '--discard-changes')


def fail_over(source, target):
    expected = check_cut(source, target)
    target.run('receive', target.directory, '--promote')
    expect_equal(expected, facts(target.path), 'the promoted directory is not the last confirmed cut')
    change(target, 8)
    demotions = source.run('log').count(f'demoted {source.directory} ')
    mirror(target, source, '--demote', '--discard-changes')
    assert source.run('log').count(f'demoted {source.directory} ') == demotions + 1, 'the demotion is not logged once'


def main():
    source, target = Site('near', 'tree'), Site('far', 'tree')
    trees.make_tree(rng, os.fsencode(source.path), 30)
    source.store_times()
    interrupt(source, target)
    mirror(source, target)
    for number in range(int(sys.argv[3])):
        check_delivered(source, target)
        print(f'round {number}', flush=True)
        change(source, 14)
        interrupt(source, target)
        if number % 3 == 0:
            mirror(source, target)
        elif number % 3 == 1:
            change_locally(source, target)
        else:
            fail_over(source, target)
            source, target = target, source
    check_delivered(source, target)


main()
