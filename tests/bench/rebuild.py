"""rebuild.py BUILD WORK [options]: measures and prints the table of tests/bench/rebuild."""

import argparse
import contextlib
import os
import random
import shutil
import sys
import time

from scale_cluster import Cluster, process_figure, write_text
from verifying_writer import Writer

FILE_MIB = 64

parser = argparse.ArgumentParser(prog="tests/bench/run --rebuild")
parser.add_argument("build")
parser.add_argument("work")
parser.add_argument("--mib", type=int, default=8192)
parser.add_argument("--quick", action="store_true")
options = parser.parse_args()
total_mib, quiet_calls = (8, 10) if options.quick else (options.mib, 600)
noise = random.Random(0).randbytes(2 << 20)


def pieces_of(first):
    """The MiB of the file that begins at `first`. They do not compress, and no two are equal."""
    for number in range(first, min(first + FILE_MIB, total_mib)):
        yield noise[number:number + (1 << 20)]


def write_files(mount):
    for first in range(0, total_mib, FILE_MIB):
        with open(f"{mount}/large-{first}", "wb") as file:
            file.writelines(pieces_of(first))
            file.flush()
            os.fsync(file.fileno())


def wrong_files(mount):
    for first in range(0, total_mib, FILE_MIB):
        with open(f"{mount}/large-{first}", "rb") as file:
            if any(file.read(len(piece)) != piece for piece in pieces_of(first)) or file.read(1):
                yield f"large-{first} is wrong"


def disks_of(number):
    return [f"{options.work}/disk{number}{letter}" for letter in "ab"]


def start(cluster, number):
    for disk in disks_of(number):
        os.mkdir(disk)
    cluster.start(number, *(word for disk in disks_of(number) for word in ("--disk", disk)))


def chunk_bytes(cluster, number, disks):
    return sum(disk["chunk_bytes"] for disk in cluster.report(number)["disks"] if disk["path"] in disks)


def await_health(cluster):
    cluster.command("status", "--wait", 86400)


def replace_node(cluster):
    """Returns the bytes that were lost."""
    lost = chunk_bytes(cluster, 3, disks_of(3))
    cluster.stop(3, crash=True)
    for path in f"{options.work}/n3", *disks_of(3):
        shutil.rmtree(path)
    start(cluster, 4)
    cluster.wait_for(lambda: cluster.report().get("members_absent") == 1)
    cluster.command("replace", "n3", "n4", "--force")
    return lost


def replace_disk(cluster):
    disk = disks_of(2)[0]
    lost = chunk_bytes(cluster, 2, [disk])
    shutil.rmtree(disk)
    os.mkdir(disk)
    cluster.wait_for(lambda: any(entry["state"] == "absent" for entry in cluster.report(2)["disks"]))
    write_text(f"{disk}/NEW", "")
    return lost


def percentile_ms(writer, call, first, last):
    took = sorted(took for name, began, took in writer.calls
                  if name == call and first <= began + took and began <= last)
    return f"{1000 * took[len(took) * 99 // 100]:.0f}" if took else ""


def measure(cluster, writer, name, rebuild):
    quiet_from, calls = time.monotonic(), len(writer.calls)
    cluster.wait_for(lambda: len(writer.calls) >= calls + quiet_calls)
    began = time.monotonic()
    lost_mib = rebuild(cluster) / (1 << 20)
    await_health(cluster)
    ended = time.monotonic()
    peak_mib = max(process_figure(node, "status", "VmHWM") for node in cluster.nodes.values()) / 1024
    latencies = (f"{percentile_ms(writer, call, quiet_from, began)}; {percentile_ms(writer, call, began, ended)}"
                 for call in ("stat", "fsync"))
    print(f"| {name} | {lost_mib:.0f} | {ended - began:.0f} | {lost_mib / (ended - began):.0f} |",
          *(f"{cell} |" for cell in latencies), f"{peak_mib:.0f} |", flush=True)


def main():
    if shutil.disk_usage(options.work).free < 3.3 * (total_mib << 20):
        sys.exit(f"{options.work} needs {3.3 * total_mib:.0f} MiB. Set TMPDIR to another file system, or lower --mib.")
    with contextlib.closing(Cluster(options.build, options.work, None)) as cluster:
        for number in 1, 2, 3:
            start(cluster, number)
        cluster.settle()
        mount = cluster.mount()
        write_files(mount)
        await_health(cluster)
        writer = Writer(f"{mount}/client")
        print("| replaced | MiB | s | MiB/s | stat before; during, ms | fsync before; during, ms | peak memory, MiB |")
        print(7 * "| --- " + "|")
        measure(cluster, writer, "a node", replace_node)
        measure(cluster, writer, "a disk", replace_disk)
        second_mount = cluster.mount()
        cluster.stop(1)
        errors = [*writer.finish(), *wrong_files(second_mount)]
    print(f"{len(writer.written)} files of the client, {len(errors)} errors", *errors[:20], sep="\n")
    return int(bool(errors))


if __name__ == "__main__":
    sys.exit(main())
