"""Directories that move while files are made in them.

tree_load.py make TREE DIRECTORIES FILES: so many, each with so many files.
tree_load.py move TREE SEED SECONDS: renames them to and fro, between several parents.
tree_load.py write TREE SEED SECONDS NOTES: makes files in them, and notes (on no mount) what was made
where: through the directories as they were opened, wherever they are by then.
tree_load.py look TREE SEED SECONDS: opens them by name, and looks at those that are open, too.
tree_load.py check TREE FILES NOTES...: every directory is at one place, with all that was made in it."""
import collections
import errno
import os
import random
import sys
import time

PARENTS = ["p0", "p1", "p2", "p2/deep"]
OPEN_MAX = 4
RACED = (FileNotFoundError, FileExistsError, NotADirectoryError)


def make(tree, directories, files):
    for parent in PARENTS:
        os.makedirs(os.path.join(tree, parent))
    for number in range(int(directories)):
        path = os.path.join(tree, PARENTS[number % len(PARENTS)], f"d{number}")
        os.mkdir(path)
        open(os.path.join(path, f"id{number}"), "w").close()
        for file in range(int(files)):
            with open(os.path.join(path, f"f{file}"), "w") as out:
                out.write(f"{number} {file}")


def places(tree):
    for parent in PARENTS:
        for name in os.listdir(os.path.join(tree, parent)):
            if name.startswith("d") and name != "deep":
                yield os.path.join(tree, parent, name)


def move(tree, seed, seconds):
    chance = random.Random(seed)
    end = time.monotonic() + float(seconds)
    times = []
    while time.monotonic() < end:
        source = chance.choice(list(places(tree)))
        target = os.path.join(tree, chance.choice(PARENTS), os.path.basename(source))
        if chance.random() < 0.2:
            target = os.path.join(os.path.dirname(target), f"d{chance.randrange(1000, 2000)}")
        start = time.monotonic()
        try:
            os.rename(source, target)
            times.append(time.monotonic() - start)
        except RACED:
            pass  # somebody else has moved it
        except OSError as error:
            if error.errno != errno.ENOTEMPTY:  # it is there already
                raise
    times.sort()
    if not times:  # a machine under full load
        print("no moves")
        return
    print(f"{len(times)} moves, median {times[len(times) // 2] * 1000:.1f} ms, "
          f"slowest {times[-1] * 1000:.0f} ms")


def write(tree, seed, seconds, notes):
    chance = random.Random(seed)
    end = time.monotonic() + float(seconds)
    made = 0
    opened = []
    with open(notes, "w") as noted:
        while time.monotonic() < end:
            path = chance.choice(list(places(tree)))
            try:
                directory = os.open(path, os.O_RDONLY | os.O_DIRECTORY)
                which = next(name for name in os.listdir(directory) if name.startswith("id"))
            except (*RACED, StopIteration):
                continue
            opened.append((directory, which))
            if len(opened) > OPEN_MAX:
                os.close(opened.pop(0)[0])
            for _ in range(10):
                directory, which = chance.choice(opened)
                name = f"w{seed}-{made}"
                made += 1
                file = os.open(name, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o644, dir_fd=directory)
                os.write(file, name.encode())
                os.close(file)
                noted.write(f"{which} {name}\n")
    print(f"{made} files")


def look(tree, seed, seconds):
    chance = random.Random(seed)
    end = time.monotonic() + float(seconds)
    opened = []
    while time.monotonic() < end:
        for path in places(tree):
            try:
                opened.append(os.open(path, os.O_RDONLY | os.O_DIRECTORY))
            except RACED:
                continue
            if len(opened) > OPEN_MAX:
                os.close(opened.pop(chance.randrange(OPEN_MAX)))
            for directory in opened:
                os.fstat(directory)
            time.sleep(0.005)  # the others need the processor, too


def check(tree, files, *notes):
    expected = collections.defaultdict(set)
    for path in notes:
        with open(path) as lines:
            for line in lines:
                which, name = line.split()
                expected[which].add(name)
    found = collections.Counter()
    wrong = []
    for path, _, names in os.walk(tree):
        which = [name for name in names if name.startswith("id")]
        if not which:
            wrong += [f"{path} has files and no name: {names[:3]}"] if names else []
            continue
        found[which[0]] += 1
        missing = ({f"f{file}" for file in range(int(files))} | expected[which[0]]) - set(names)
        if missing or len(which) > 1:
            wrong.append(f"{path} ({which}) misses {len(missing)}: {sorted(missing)[:3]}")
    wrong += [f"{which} is at {count} places" for which, count in found.items() if count != 1]
    wrong += [f"{which} is nowhere" for which in expected if which not in found]
    print("\n".join(wrong[:10]) or f"{len(found)} directories, all is there")
    return 1 if wrong else 0


COMMANDS = {"make": make, "move": move, "write": write, "look": look, "check": check}
sys.exit(COMMANDS[sys.argv[1]](*sys.argv[2:]))
