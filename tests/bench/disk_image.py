"""disk_image.py BUILD WORK [options]: measures and prints the table of tests/bench/disk_image."""

import argparse
import array
import hashlib
import os
import re
import threading
import time

from large_cluster import Cluster, read_text, run

MIB, PIECE, BLOCK = 1 << 20, 64, 4096
DISK_MAX, MEMORY_MAX, COST_RATIO_MAX = 15e9, 256 * MIB, 2

parser = argparse.ArgumentParser(prog="tests/bench/run --disk-image")
parser.add_argument("build")
parser.add_argument("work")
parser.add_argument("--gib", type=int, default=100)
parser.add_argument("--writes", type=int, default=10_000_000)
parser.add_argument("--sync", type=int, default=1_000_000)
parser.add_argument("--quick", action="store_true")
options = parser.parse_args()
if options.quick:
    options.gib, options.writes = 1, 100_000
size = options.gib << 30
failures = []


def row(name, text, is_good=True):
    print(f"| {name} | {text} |", flush=True)
    if not is_good:
        failures.append(name)


def offset_of(number):
    digest = hashlib.blake2b(number.to_bytes(8, "little"), digest_size=8).digest()
    return int.from_bytes(digest, "little") % (size // PIECE) * PIECE


def piece_at(offset):
    """Does not compress, and depends only on its place."""
    return hashlib.blake2b(offset.to_bytes(8, "little")).digest()


def peak_memory(process):
    return int(re.search(r"VmHWM:\s*(\d+)", read_text(f"/proc/{process.pid}/status"))[1]) << 10


def wire_bytes(cluster):
    sockets = run("ss", "-Htin", "state", "established", f"( src {cluster.net}.1 and sport = :3001 )")
    return sum(map(int, re.findall(r"bytes_(?:sent|received):(\d+)", sockets)))


def watch_disk(cluster, peaks, has_ended):
    while not has_ended.wait(1 if options.quick else 5):
        files = [os.path.join(top, name) for top, _, names in os.walk(f"{cluster.directory}/n1") for name in names]
        used = 0
        for path in files:
            try:
                used += os.stat(path).st_blocks * 512
            except FileNotFoundError:
                pass
        peaks.append(used)


def write_image(top):
    """Returns the offsets in each MiB."""
    offsets = [array.array("Q") for _ in range(size // MIB)]
    image = os.open(f"{top}/image", os.O_RDWR | os.O_CREAT)
    os.ftruncate(image, size)
    for number in range(options.writes):
        offset = offset_of(number)
        os.pwrite(image, piece_at(offset), offset)
        offsets[offset // MIB].append(offset)
        if (number + 1) % options.sync == 0:
            os.fsync(image)
    os.fsync(image)
    return image, offsets


def count_wrong_mib(top, offsets):
    wrong = 0
    with open(f"{top}/image", "rb", buffering=0) as image:
        for number, written in enumerate(offsets):
            expected = bytearray(MIB)
            for offset in written:
                expected[offset % MIB:offset % MIB + PIECE] = piece_at(offset)
            wrong += image.read(MIB) != expected
            os.posix_fadvise(image.fileno(), number * MIB, MIB, os.POSIX_FADV_DONTNEED)
    return wrong


def first_costs(cluster, name):
    """The bytes of a first read, with the open, and of a first write and fsync, on a new mount."""
    top = cluster.mount()
    os.listdir(top)
    start = wire_bytes(cluster)
    file = os.open(f"{top}/{name}", os.O_RDWR)
    middle = os.fstat(file).st_size // 2
    os.posix_fadvise(file, 0, 0, os.POSIX_FADV_RANDOM)
    os.pread(file, BLOCK, middle)
    read = wire_bytes(cluster)
    os.pwrite(file, os.urandom(BLOCK), middle // 2)
    os.fsync(file)
    synced = wire_bytes(cluster)
    os.close(file)
    return read - start, synced - read


def kill_and_restart(cluster, top):
    for process in cluster.mounts.pop(top), cluster.nodes[0]:
        process.kill()
        process.wait()
    run("umount", "-l", top)
    os.rmdir(top)
    node_options = ["--data", f"{cluster.directory}/n1", "--expect", "1"]
    run("ip", "addr", "del", f"{cluster.net}.100/32", "dev", "lo")
    cluster.nodes[0] = cluster.spawn([], "toystored", f"{cluster.net}.1", *node_options)
    cluster.settle()


def measure(cluster):
    top = cluster.mount()
    with open(f"{top}/small", "wb") as small:
        small.write(os.urandom(100 * MIB))
        os.fsync(small.fileno())
    disk, has_ended = [0], threading.Event()
    threading.Thread(target=watch_disk, args=(cluster, disk, has_ended), daemon=True).start()
    began = time.monotonic()
    image, offsets = write_image(top)
    took = time.monotonic() - began
    row(f"{options.writes:,} writes in {options.gib} GiB", f"{took:.0f} s, {options.writes / took:,.0f} a second")
    memory = peak_memory(cluster.mounts[top])
    row("Peak memory of the writing mount", f"{memory // MIB} MiB", memory < MEMORY_MAX)
    kill_and_restart(cluster, top)
    os.closerange(image, image + 1)

    top = cluster.mount()
    began = time.monotonic()
    wrong = count_wrong_mib(top, offsets)
    row("Reading it all after kill -9", f"{time.monotonic() - began:.0f} s, {wrong} MiB wrong", wrong == 0)
    memory = peak_memory(cluster.mounts[top])
    row("Peak memory of the reading mount", f"{memory // MIB} MiB", memory < MEMORY_MAX)
    has_ended.set()
    # A node that has restarted makes writers retry until the leases that it may have granted expire.
    with open(f"{top}/probe", "xb") as probe:
        os.fsync(probe.fileno())
    row("Peak size of the data directory", f"{max(disk) / 1e9:.1f} GB", max(disk) < DISK_MAX)
    costs = zip(("read", "write and fsync"), first_costs(cluster, "image"), first_costs(cluster, "small"))
    for call, large, small in costs:
        row(f"First {call} of 4 KiB: the image; a file of 100 MiB", f"{large / 1000:.1f} KB; {small / 1000:.1f} KB",
            large <= COST_RATIO_MAX * small)


print("| | |\n| --- | --- |")
one_node = Cluster(options.build, options.work, nodes=1)
try:
    one_node.settle()
    measure(one_node)
finally:
    one_node.stop()
if failures:
    raise SystemExit("not as the manual says: " + "; ".join(failures))
