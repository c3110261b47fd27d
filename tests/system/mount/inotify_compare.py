"""inotify_compare.py PLAIN HERE THERE SEED: inotify on a mount against a plain directory.

Each case runs a shell command in a plain directory and, through the mount THERE, in a directory that
is watched through the mount HERE. Changes from another machine are merged when they follow each other
closely, so the events are compared as sets, and without those of temporary files:

- A watch on a file must get the same events about the file's identity (MOVE_SELF, DELETE_SELF and
  IGNORED), and the same verdict on whether it was written or its attributes changed.
- A watch on a directory must see each name that exists before or after the command leave, arrive, be
  written and change its attributes in the same cases.
"""
import collections
import ctypes
import os
import random
import select
import struct
import subprocess
import sys
import time

MODIFY, ATTRIB, CLOSE_WRITE, MOVED_FROM, MOVED_TO = 0x2, 0x4, 0x8, 0x40, 0x80
CREATE, DELETE, DELETE_SELF, MOVE_SELF, IGNORED = 0x100, 0x200, 0x400, 0x800, 0x8000
MASK = MODIFY | ATTRIB | CLOSE_WRITE | MOVED_FROM | MOVED_TO | CREATE | DELETE | DELETE_SELF | MOVE_SELF
MS_REMOUNT = 32
VIM = "vim -Nu NONE -n -es f -c 'set backupskip= %s' -c '1s/^./x/' -c wq"

# The watched directory holds f and g. Beside it are `away`, which nobody watches, and the sources
# `same` (as large as f) and `other`. Commands in a list are compared one after the other.
CASES = [
    ["echo more >>f"],
    ["echo new >f"],
    ["truncate -s 2 f"],
    ["chmod 600 f"],
    ["touch f"],
    ["cp ../other f"],
    ["cp -p ../same f"],
    ["cp -p ../other f"],
    ["cp --remove-destination ../other f"],
    ["cp --backup=simple ../other f"],
    ["install -m 600 ../other f"],
    ["rsync -a ../other f"],
    ["rsync -a --inplace ../other f"],
    ["sed -i 1s/^./x/ f"],
    ["sed -i.bak 1s/^./x/ f"],
    ["perl -pi -e s/^./x/ f"],
    [VIM % "backupcopy=yes"],
    [VIM % "backupcopy=no"],
    [VIM % "backupcopy=no backup"],
    ["echo new >.tmp; mv .tmp f"],
    ["echo new >../away/t; mv ../away/t f"],
    ["mv g f"],
    ["mv f g", "echo more >>g", "rm g"],
    ["mv f h", "echo more >>h", "mv h f", "rm f"],
    ["mv f ../away/f", "echo more >>../away/f", "chmod 600 ../away/f", "rm ../away/f"],
    ["mv f f.1; : >f", "echo more >>f.1"],
    ["mv f h", "mv h f", "sed -i 1s/^./x/ f"],
    ["mv f h; rm h"],
    ["rm f"],
    ["rm f; echo new >f"],
    ["rm f; ln g f"],
    ["ln -sf g f"],
]
# Here f has a second name, ../away/link.
LINKED_CASES = [
    ["echo more >>../away/link"],
    ["rm f", "echo more >>../away/link", "rm ../away/link"],
    ["sed -i 1s/^./x/ f", "rm ../away/link"],
]

libc = ctypes.CDLL(None, use_errno=True)
inotify = libc.inotify_init1(os.O_NONBLOCK | os.O_CLOEXEC)
heard = collections.defaultdict(lambda: collections.defaultdict(int))  # watch -> name -> events


def watch(path):
    descriptor = libc.inotify_add_watch(inotify, path.encode(), MASK)
    assert descriptor > 0, (path, os.strerror(ctypes.get_errno()))
    return descriptor


def listen(seconds):
    while select.select([inotify], [], [], seconds)[0]:
        data, seconds = os.read(inotify, 1 << 20), 0
        while data:
            descriptor, mask, _, size = struct.unpack("iIII", data[:16])
            heard[descriptor][data[16 : 16 + size].rstrip(b"\0").decode()] |= mask
            data = data[16 + size :]


def words(events, table):
    return {word for word, bits in table.items() if events & bits}


def content_words(events):
    found = words(events, {"written": MODIFY, "attributes": ATTRIB})
    if events & MODIFY and events & CLOSE_WRITE:
        found.add("closed")
    return found


def of_file(events):
    return content_words(events) | words(events, {"moved": MOVE_SELF, "deleted": DELETE_SELF, "ignored": IGNORED})


def of_name(events, strict):
    """A new file is reported once, with its final contents and attributes. `strict`: a name that was
    replaced atomically must not seem to have been missing."""
    if events & (CREATE | MOVED_TO):
        return {"arrived"} | words(events, {"was missing": DELETE | MOVED_FROM} if strict else {})
    return {"left"} if events & (DELETE | MOVED_FROM) else content_words(events)


class Case:
    def __init__(self, number, commands, linked, watches, size, maker):
        self.commands, self.watches = commands, watches
        self.title = f"{watches} watched, {size} bytes, made {maker}{', linked' * linked}"
        self.plain, self.here, self.there = (f"{top}/{number}/dir" for top in tops)
        for directory in (self.plain, self.here if maker == "here" else self.there):
            os.makedirs(directory)
            os.mkdir(f"{directory}/../away")
            for name, text in (("f", "a" * size), ("g", "g"), ("../same", "b" * size), ("../other", "o" * 20)):
                with open(f"{directory}/{name}", "w") as file:
                    file.write(text + "\n")
            if linked:
                os.link(f"{directory}/f", f"{directory}/../away/link")

    def begin(self):
        paths = {"file": ["f"], "directory": ["."], "both": ["f", "."]}[self.watches]
        self.pairs = {path: (watch(f"{self.plain}/{path}"), watch(f"{self.here}/{path}")) for path in paths}

    def run(self, step):
        self.command = self.commands[step]
        self.names = set(os.listdir(self.plain))
        for directory in (self.plain, self.there):
            subprocess.run(self.command, shell=True, cwd=directory, check=True, stdin=subprocess.DEVNULL)
        self.names |= set(os.listdir(self.plain))

    def summary(self, side):
        result = {}
        if "f" in self.pairs:
            result["the file"] = of_file(heard[self.pairs["f"][side]][""])
        if "." in self.pairs:
            for name in self.names:
                atomic = not heard[self.pairs["."][0]][name] & (DELETE | MOVED_FROM)
                result[name] = of_name(heard[self.pairs["."][side]][name], atomic)
        return {name: sorted(found) for name, found in result.items() if found}

    def differs(self):
        expected, got = self.summary(0), self.summary(1)
        for name in expected.keys() & got.keys():
            if "written" in got[name] and "attributes" not in got[name]:
                # One version holds both changes, and a write explains a new mtime.
                expected[name] = [word for word in expected[name] if word != "attributes"]
            if "deleted" in got[name] and "moved" not in got[name]:
                # A name that a file had only for an instant before its deletion leaves no trace.
                expected[name] = [word for word in expected[name] if word != "moved"]
        if self.command.endswith(">>../away/link"):
            got.pop("f", None)  # the store does not know through which name a file was written
        return expected != got and f"{self.command} ({self.title}): plain {expected}, mount {got}"


def catch_up():
    """Returns when a change made now has been reported, and with it the earlier ones."""
    name = f"mark{time.monotonic_ns()}"
    os.mkdir(f"{tops[2]}/marks/{name}")
    deadline = time.monotonic() + 60
    while name not in heard[marks]:
        assert time.monotonic() < deadline, "the mount reports nothing"
        listen(0.1)


tops, choice = sys.argv[1:4], random.Random(int(sys.argv[4]))
everything = bool(os.environ.get("TOYSTORE_LONG"))
variants = [(size, maker) for size in (5, 100000) for maker in ("here", "there")]
cases = []
for commands in CASES + LINKED_CASES:
    for watches in ("file", "directory", "both"):
        for size, maker in variants if everything else [choice.choice(variants)]:
            cases.append(Case(len(cases), commands, commands in LINKED_CASES, watches, size, maker))
os.mkdir(f"{tops[2]}/marks")
for case in cases:
    case.begin()
marks = watch(f"{tops[1]}/marks")
failures = []
for step in range(max(len(case.commands) for case in cases)):
    catch_up()
    catch_up()
    heard.clear()
    if step == 1:
        # Like memory pressure, a remount drops the unused dentries. The watched inodes stay.
        assert libc.mount(None, tops[1].encode(), None, MS_REMOUNT, None) == 0
    running = [case for case in cases if step < len(case.commands)]
    for case in running:
        case.run(step)
        listen(0)
    catch_up()
    deadline = time.monotonic() + 20
    while any(case.differs() for case in running) and time.monotonic() < deadline:
        listen(0.1)
    catch_up()  # surplus events would have come by now
    failures += [case.differs() for case in running if case.differs()]
    cases = [case for case in running if not case.differs()]
print("\n".join(failures) or "the events agree")
sys.exit(1 if failures else 0)
