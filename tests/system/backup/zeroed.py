"""Zeroes and truncates the archives in the directories "chain" and "old". Argument: the node."""

import gzip
import os
import shutil
import subprocess
import sys
import tarfile
from pathlib import Path

BLOCK = 512
NODE = sys.argv[1]
NO_NODE = "127.0.0.99"
failures = []


def restore(*arguments, node=NODE, data=b""):
    return subprocess.run(["toystore", "--node", node, "restore", *arguments], input=data, capture_output=True,
                          check=False)


def expect(status, what, *arguments, says="", data=b""):
    result = restore(*arguments, node=NO_NODE if "--check" in arguments else NODE, data=data)
    if result.returncode != status or says.encode() not in result.stderr:
        failures.append(f"{what}: restore {' '.join(arguments)}: status {result.returncode}, {result.stderr!r}")


def zero(data, start, end):
    return data[:start] + bytes(len(data[start:end])) + data[end:]


def used_size(data):
    """The size up to the last byte of the checksum, or of the label if there are no members."""
    return len(data.rstrip(b"\0"))


def at_each_block(data):
    for at in range(0, used_size(data), BLOCK):
        yield f"block at {at} zeroed", zero(data, at, at + BLOCK)
        yield f"cut at {at}", data[:at]


def in_runs(data):
    size = used_size(data)
    for at in range(0, size, BLOCK):
        yield f"zeroed up to {at}", zero(data, 0, at + BLOCK)
        yield f"zeroed from {at}", zero(data, at, size)
        yield f"zeroed but for the block at {at}", zero(zero(data, 0, at), at + BLOCK, size)
        yield f"4 KiB at {at} zeroed", zero(data, at, at + 8 * BLOCK)
        yield f"label zeroed, and all from {at}", zero(zero(data, BLOCK, 2 * BLOCK), at, size)
        yield f"cut inside the block at {at}", data[: at + 20]


def outside_the_checksum(data):
    """Single bytes of the first and the last two blocks, which hold the label and the checksum."""
    size = used_size(data)
    last = (size - 1) // BLOCK * BLOCK - BLOCK
    for at in sorted({*range(0, 2 * BLOCK, 7), *range(last, size, 3), size - 1}):
        yield f"byte {at} zeroed", zero(data, at, at + 1)


def in_the_label(data):
    """Each byte of the label's text. The archive must have no members, so that its checksum cannot help."""
    start = data.index(b"toystore-backup {")
    for at in range(start, used_size(data)):
        yield f"byte {at} zeroed", zero(data, at, at + 1)
        if data[at:at + 1].isdigit():
            yield f"digit at {at} changed", data[:at] + bytes([data[at] ^ 1]) + data[at + 1:]
    end = data.index(b',"follows"')
    yield "the last digit zeroed in a label without a hash", zero(data.replace(b'"hash"', b'"none"'), end - 1, end)


def damaged_chains(name, *damages):
    """Yields a description and the bytes of each changed archive, which is then the last one of "damaged"."""
    shutil.rmtree("damaged", ignore_errors=True)
    os.mkdir("damaged")
    for earlier in Path("chain").iterdir():
        if earlier.name <= name:
            shutil.copy(earlier, "damaged")
    expect(0, f"intact up to {name}", "--check", "damaged")
    intact = Path("chain", name).read_bytes()
    for damage in damages:
        for what, data in damage(intact):
            if data != intact:
                Path("damaged", name).write_bytes(data)
                yield f"{name}: {what}", data


def check_own_archives():
    for name in "1.tar", "2.tar", "3.tar":
        for what, data in damaged_chains(name, in_runs, outside_the_checksum):
            expect(1, what, "--check", "damaged")
        for number, (what, data) in enumerate(damaged_chains(name, at_each_block)):
            expect(1, what, "--check", "damaged")
            expect(1, what, "--check", "-", data=gzip.compress(data))
            expect(1, what, "damaged", f"only-{name}", "--only", "file")
            if data != bytes(2 * BLOCK):  # also an empty archive of bsdtar
                expect(1, what, "-", f"alone-{name}-{number}", data=data)
        intact = Path("chain", name).read_bytes()
        expect(0, f"{name}: cut in its padding", "--check", "-", data=intact[:-BLOCK])
    for what, data in damaged_chains("3.tar", in_the_label):
        expect(1, what, "--check", "damaged")
    for name in "chain/1.tar", "small.tar":
        expect(1, f"{name}: all zeros", "-", "zeros", says="zeroed", data=bytes(os.path.getsize(name)))
    compressed = gzip.compress(Path("chain/1.tar").read_bytes())
    for at in range(0, len(compressed) - 64, 64):
        expect(1, f"compressed, zeroed at {at}", "--check", "-", data=zero(compressed, at, at + 64))
        expect(1, f"compressed, cut at {at}", "--check", "-", data=compressed[:at])
    expect(1, "a long run of zeros", "-", "long", says="zeroed", data=bytes(3 << 20) + Path("chain/1.tar").read_bytes())
    expect(0, "the intact chain", "chain", "intact")


def check_empty_archives():
    tarfile.open("comment.tar", "w", pax_headers={"comment": "as git archive writes it"}).close()
    for data in bytes(2 * BLOCK), bytes(20 * BLOCK), Path("comment.tar").read_bytes():
        what = f"an empty archive of {len(data)} bytes"
        Path("empty.tar").write_bytes(data)
        expect(0, what, "empty.tar", "empty", says="nothing is restored")
        expect(0, what, "-", "empty", data=gzip.compress(data))
        expect(1, what, "--check", "empty.tar", says="zeroed")
        shutil.copy("empty.tar", "old/1a.tar")
        expect(1, what, "--check", "old", says="zeroed")
        expect(1, what, "old", "refused", says="--accept-loss")
        expect(0, what, "old", "accepted", "--accept-loss")
    os.remove("old/1a.tar")
    if os.path.exists("m/refused"):
        failures.append("a directory with an empty archive was restored in part")
    for size in BLOCK, 8 * BLOCK, 21 * BLOCK:
        expect(1, f"{size} zeros", "-", "zeros", data=bytes(size))
    expect(1, "endless zeros", "--check", "/dev/zero")


def check_other_writers():
    expect(0, "an earlier release", "--check", "old")
    old = Path("old/1.tar").read_bytes()
    second = old.index(b"PaxHeaders/entry", 1)
    expect(1, "an earlier release, zeroed", "--check", "-", data=zero(old, second, second + BLOCK))
    expect(1, "an earlier release, a long run", "--check", "-", data=old[:second] + bytes(3 << 20) + old[second:])
    foreign = subprocess.run(["tar", "-c", "index"], capture_output=True, check=True).stdout
    expect(0, "GNU tar, with data behind the archive", "-", "foreign", data=foreign + b"signature")


check_own_archives()
check_empty_archives()
check_other_writers()
print(*failures[:20], f"{len(failures)} failures", sep="\n")
sys.exit(bool(failures))
