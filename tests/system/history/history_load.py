"""history_load.py TOP SEED COUNT: changes a tree COUNT times, as people and programs do: files are made,
written, replaced, appended to, renamed, linked and deleted, directories too, and owners and modes change.

TOP is in a mount; others may change the same tree, so that a name that was there a moment ago need not
be there now. Ends with 0, or with the error that a change had."""
import os
import random
import sys

top, count = sys.argv[1], int(sys.argv[3])
chance = random.Random(sys.argv[2])
GONE = (FileNotFoundError, FileExistsError, NotADirectoryError, IsADirectoryError)


def names():
    """All that is there: directories, and all else."""
    directories, others = [top], []
    for where, inner, files in os.walk(top):
        directories += [os.path.join(where, name) for name in inner]
        others += [os.path.join(where, name) for name in files]
    return directories, others


def write(path, mode):
    size = chance.choice((0, 10, 200, 300, 5000, 5000, 70000, 400000))
    with open(path, mode) as file:
        file.write(chance.randbytes(size))


def replace(path):
    beside = f"{path}.{chance.randrange(10**9)}"
    write(beside, "xb")
    os.rename(beside, path)


def change(directories, others):
    old = chance.choice(others) if others else None
    new = os.path.join(chance.choice(directories), f"f{chance.randrange(10**6)}")
    what = chance.randrange(12) if len(others) > 400 else chance.choice((0,) * 9 + (9,))
    if what < 2 or not old:
        write(new, "xb")
        others.append(new)
    elif what < 4 and not os.path.islink(old):
        write(old, chance.choice(("wb", "ab", "r+b")))
    elif what == 4 and not os.path.islink(old):
        replace(old)
    elif what == 5:
        os.rename(old, new)
        others[others.index(old)] = new
    elif what == 6:
        os.unlink(old)
        others.remove(old)
    elif what == 7 and not os.path.islink(old):
        os.link(old, new)
        others.append(new)
    elif what == 8:
        os.symlink(os.path.basename(old), new)
        others.append(new)
    elif what == 9:
        os.mkdir(new)
        directories.append(new)
    elif what == 10 and len(directories) > 1:
        moved = chance.choice(directories[1:])
        if not new.startswith(moved):
            os.rename(moved, new)
            for paths in directories, others:
                paths[:] = [new + path[len(moved):] if f"{path}/".startswith(f"{moved}/") else path for path in paths]
    elif what == 11:
        os.lchown(old, chance.randrange(5), chance.randrange(5))
        if not os.path.islink(old):
            os.chmod(old, chance.choice((0o600, 0o644, 0o755)))


known = names()
for _ in range(count):
    try:
        change(*known)
    except GONE:
        pass
