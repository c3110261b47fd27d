"""link_order.py NODE: see link_order.sh. The archives use a few names again and again, also through a symbolic link."""

import collections
import io
import os
import random
import subprocess
import sys
import tarfile

NAMES, MEMBERS = "uvwxyz", 150


def add(archive, path, kind=tarfile.REGTYPE, target="", data=b""):
    member = tarfile.TarInfo(path)
    member.type, member.linkname, member.size, member.mode = kind, target, len(data), 0o755
    archive.addfile(member, io.BytesIO(data))


def restore(target, status=0):
    ended = subprocess.run(["toystore", "--node", sys.argv[1], "restore", "x.tar", target], text=True,
                           capture_output=True)
    assert ended.returncode == status, f"{target}: {ended.returncode}: {ended.stderr}"
    return ended.stderr


def write_mixture(archive, chance):
    """Returns the contents that each path must have. Only hard links have equal ones."""
    files, real, directory = {}, {"a": "a", "b": "b", "alias": "a"}, "a"
    add(archive, "a", tarfile.DIRTYPE)
    add(archive, "b", tarfile.DIRTYPE)
    add(archive, "alias", tarfile.SYMTYPE, "a")
    for number in range(MEMBERS):
        if chance.random() < 0.03:
            real["alias"] = chance.choice("ab")
            add(archive, "alias", tarfile.SYMTYPE, real["alias"])
        if chance.random() < 0.1:
            directory = chance.choice(sorted(real))
        name, other, other_name = chance.choice(NAMES), chance.choice(sorted(real)), chance.choice(NAMES)
        data = files.get(f"{real[other]}/{other_name}")
        if data and chance.random() < 0.6:
            add(archive, f"{directory}/{name}", tarfile.LNKTYPE, f"{other}/{other_name}")
        else:
            data = b"%d " % number * chance.choice([1, 1, 20000])
            add(archive, f"{directory}/{name}", data=data)
        files[f"{real[directory]}/{name}"] = data
    return files


def compare(top, files):
    counts, inodes = collections.Counter(files.values()), {}
    assert sorted(files) == sorted(f"{d}/{name}" for d in {path[0] for path in files}
                                   for name in os.listdir(f"m/{top}/{d}"))
    for path, data in files.items():
        with open(f"m/{top}/{path}", "rb") as file:
            attr = os.fstat(file.fileno())
            assert file.read() == data, f"{top}/{path} has other contents"
        assert attr.st_nlink == counts[data], f"{top}/{path} has {attr.st_nlink} names, not {counts[data]}"
        assert inodes.setdefault(data, attr.st_ino) == attr.st_ino, f"{top}/{path} is a copy"


for seed in range(4):
    with tarfile.open("x.tar", "w") as mixture:
        expected = write_mixture(mixture, random.Random(seed))
    restore(f"mixture{seed}")
    compare(f"mixture{seed}", expected)

# More names than a file record lists, and than are in progress at once. Some links name a link.
with tarfile.open("x.tar", "w") as many:
    add(many, "a/0", data=b"shared")
    for link in range(1, 400):
        add(many, f"a/{link}", tarfile.LNKTYPE, f"a/{link - 1 if link % 50 == 0 else 0}")
for attempt in range(2):
    restore("many")
    compare("many", {f"a/{link}": b"shared" for link in range(400)})

# The commit of the target fails while its links wait for it.
with tarfile.open("x.tar", "w") as failing:
    add(failing, "a/full/entry")
    add(failing, "a/full")
    add(failing, "a/second", tarfile.LNKTYPE, "a/full")
    add(failing, "a/third", tarfile.LNKTYPE, "a/second")
    add(failing, "a/fourth", tarfile.LNKTYPE, "missing/file")
messages = restore("failing", status=1)
assert messages.count("a hard link to a file that was not") == 2 and "is missing" in messages, messages
assert os.listdir("m/failing/a") == ["full"]
