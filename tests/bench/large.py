"""large.py BUILD WORK [options]: measures and prints the table of tests/bench/large."""

import argparse
import functools
import os
import pathlib
import statistics
import subprocess
import time
import zlib

from large_cluster import Cluster, Link, run
from s3client import Client, b64, sha256

DELAY_MS = 10
THIRD_COPY_S = 0.2  # it is written after the reply

parser = argparse.ArgumentParser(prog="tests/bench/run --large")
parser.add_argument("build")
parser.add_argument("work")
parser.add_argument("--against")
parser.add_argument("--rounds", type=int, default=5)
parser.add_argument("--mib", type=int, default=256)
parser.add_argument("--parts", default="plain,secret,coded,distant")
parser.add_argument("--quick", action="store_true")
options = parser.parse_args()
if options.quick:
    options.rounds, options.mib = 1, 8
builds = [options.build] + ([os.path.abspath(options.against)] if options.against else [])
file_load = f"{options.build}/tests/bench/file_load"
figures = {}  # row -> build's index -> values


def note(cluster, row, value):
    figures.setdefault(row, {}).setdefault(cluster.index, []).append(value)


def in_turns(clusters, measure):
    for turn in range(options.rounds):
        for cluster in clusters[::-1] if turn % 2 else clusters:
            measure(cluster)


def start(**settings):
    clusters = [Cluster(build, options.work, **settings) for build in builds]
    for index, cluster in enumerate(clusters):
        cluster.index = index
        cluster.settle()
        cluster.ask("config", "history", "off")
    return clusters


def warm_memory(mib):
    """A virtual machine may have to fetch unused memory from its host; see rows.sh."""
    run("dd", "if=/dev/zero", f"of={options.work}/warm", "bs=1M", f"count={mib}", "status=none")
    os.unlink(f"{options.work}/warm")


def with_loops(cluster, mount, what, mib, action):
    """Returns action(), and notes the CPU time of the loops under `what`, unless that is None."""
    processes = cluster.nodes + ([cluster.mounts[mount]] if mount else [])
    before = [cluster.loop_us(process) for process in processes]
    result = action()
    time.sleep(THIRD_COPY_S)
    used = [(cluster.loop_us(process) - us) / mib for process, us in zip(processes, before)]
    if what and mount:
        note(cluster, f"mount's loop, {what}, µs/MiB", used.pop())
    if what:
        note(cluster, f"node's loop, {what}, µs/MiB", max(used))
    return result


def write_and_read(cluster, writer, reader, mib, label=None):
    """Returns both speeds, and leaves the file in writer/latest."""
    name = f"data/{time.monotonic_ns()}"
    os.makedirs(f"{writer}/{name}")
    cluster.latest = name
    speeds = []
    for mount, verb, copies in (writer, "write", 5), (reader, "read", 2):
        warm_memory(copies * mib)
        speeds.append(with_loops(cluster, mount, None if label is None else verb + label, mib,
                                 lambda: float(run(file_load, f"{mount}/{name}", f"{verb}-seq", mib, 1))))
    return speeds


def measure_files(clusters, label, sizes):
    for cluster in clusters:
        cluster.writer, cluster.reader = cluster.mount(), cluster.mount()
        write_and_read(cluster, cluster.writer, cluster.reader, sizes[-1])  # opens connections and packs

    def measure(cluster):
        for mib in sizes:
            write, read = write_and_read(cluster, cluster.writer, cluster.reader, mib,
                                         label if mib == sizes[0] else None)
            note(cluster, f"write {mib} MiB{label}, MiB/s", write)
            note(cluster, f"read {mib} MiB{label}, MiB/s", read)

    in_turns(clusters, measure)


def measure_fsync(cluster):
    rate = run(file_load, f"{cluster.writer}/{cluster.latest}", "sync-random", 1, 1)
    note(cluster, "write 4 KiB and fsync, /s", float(rate))


def measure_stat(cluster):
    """The mount that copies has not seen the names, so each stat asks the nodes."""
    directory = f"data/{time.monotonic_ns()}"
    os.makedirs(f"{cluster.writer}/{directory}")
    warm_memory(5 * options.mib)
    took = []
    with subprocess.Popen([file_load, f"{cluster.writer}/{directory}", "write-seq", str(options.mib), "1"],
                          stdout=subprocess.DEVNULL) as copy:
        while copy.poll() is None or not took:
            began = time.perf_counter()
            os.path.exists(f"{cluster.writer}/{directory}-{len(took)}")
            took.append(time.perf_counter() - began)
            time.sleep(0.001)
    assert copy.returncode == 0
    note(cluster, "stat beside a large write, 99th percentile, ms", 1000 * sorted(took)[len(took) * 99 // 100])


def timed(action):
    """Returns the seconds that action() takes."""
    began = time.perf_counter()
    action()
    return time.perf_counter() - began


def measure_medium(cluster):
    """Each of these files is a small chunk, a file record and an entry."""
    directory, count, data = f"data/{time.monotonic_ns()}", options.mib, os.urandom(100_000)
    os.makedirs(f"{cluster.writer}/{directory}")
    written, read = ([pathlib.Path(mount, directory, str(i)) for i in range(count)]
                     for mount in (cluster.writer, cluster.reader))
    note(cluster, "create files of 100 KB, /s", count / timed(lambda: [path.write_bytes(data) for path in written]))
    note(cluster, "read files of 100 KB, /s", count / timed(lambda: [path.read_bytes() for path in read]))


def measure_s3(cluster):
    client, mib = Client(cluster.s3_address), max(options.mib // 4, 1)
    body, path = os.urandom(mib << 20), f"/data/{time.monotonic_ns()}"
    headers = {"x-amz-checksum-crc32": b64(zlib.crc32(body).to_bytes(4, "big"))}
    target, headers, _ = client.sign("PUT", path, headers=headers, payload=sha256(body))
    replies = []
    for method, request in (("PUT", lambda: replies.append(client.send("PUT", target, headers, body))),
                            ("GET", lambda: replies.append(client.request("GET", path)))):
        seconds = with_loops(cluster, None, f"S3 {method}", mib, functools.partial(timed, request))
        note(cluster, f"S3 {method} of {mib} MiB, MiB/s", mib / seconds)
        replies[-1].expect(200)
    assert replies[-1].body == body


def measure_idle(clusters):
    seconds = 1 if options.quick else 10
    time.sleep(seconds)
    before = [cluster.nodes_us() for cluster in clusters]
    time.sleep(seconds)
    for cluster, us in zip(clusters, before):
        note(cluster, "idle node, µs/s", (cluster.nodes_us() - us) / seconds / len(cluster.nodes))


def plain():
    clusters = start()
    measure_idle(clusters)
    measure_files(clusters, "", [options.mib, options.mib // 8 or 1])
    in_turns(clusters, measure_fsync)
    in_turns(clusters, measure_stat)
    in_turns(clusters, measure_medium)
    for cluster in clusters:
        cluster.ask("key", "add", "bench", "--import")
    in_turns(clusters, measure_s3)
    return clusters


def secret():
    clusters = start(has_secret=True)
    measure_files(clusters, " with a secret", [options.mib, options.mib // 8 or 1])
    return clusters


def coded():
    clusters = start(nodes=4)
    for cluster in clusters:
        cluster.ask("config", "stripe", "2")
        cluster.settle()
        cluster.ask("put", "data/first", "text")
        cluster.ask("class", "data", "coded")
    measure_files(clusters, " coded 2+2", [options.mib])
    return clusters


def distant():
    """Both links cost the same CPU time, so they differ only in their delay."""
    clusters = start()
    links = [Link(options.build, 1, 0), Link(options.build, 2, DELAY_MS)]
    for cluster in clusters:
        cluster.pairs = [(cluster.mount(link), cluster.mount(link)) for link in links]
        for pair in cluster.pairs:
            write_and_read(cluster, *pair, options.mib // 8 or 1)

    def measure(cluster):
        near, far = (write_and_read(cluster, *pair, options.mib) for pair in cluster.pairs)
        for verb, near_speed, far_speed in zip(("write", "read"), near, far):
            note(cluster, f"{verb} with {DELAY_MS} ms more round trip, % of the speed without",
                 100 * far_speed / near_speed)

    in_turns(clusters, measure)
    return clusters + links


def print_table():
    rows = [["", "this build"] + (["other build", "ratio"] if options.against else [])]
    rows.append(["---"] * len(rows[0]))
    for row, values in figures.items():
        medians = [statistics.median(values[index]) for index in range(len(builds))]
        cells = [f"{median:.3g}" if median < 1000 else f"{median:.0f}" for median in medians]
        rows.append([row, *cells] + ([f"{medians[0] / medians[1]:.2f}"] if options.against else []))
    widths = [max(map(len, column)) for column in zip(*rows)]
    for row in rows:
        print("| " + " | ".join(cell.ljust(width) for cell, width in zip(row, widths)) + " |")


PARTS = {part.__name__: part for part in (plain, secret, coded, distant)}
if __name__ == "__main__":
    if not set(options.parts.split(",")) <= set(PARTS) or min(options.rounds, options.mib) < 1:
        parser.error(f"the parts are {', '.join(PARTS)}; --rounds and --mib need a positive number")
    for name in options.parts.split(","):
        for running in PARTS[name]():
            running.stop()
    print_table()
