"""rebalance.py BUILD WORK [options]: measures and prints the table of tests/bench/rebalance."""

import argparse
import contextlib
import json
import os
import re
import shutil
import statistics
import subprocess
import sys
import threading
import time

from large_cluster import read_text, run, wait_for
from register_load import Client, as_bytes, pack, unpack

CASES = ["join", "join-client", "replace", "replace-client"]
SMALL_BYTES, LARGE_MIB, CLIENT_BYTES = 300, 64, 50_000
PUTS_IN_FLIGHT = 64
POLL_S = 0.25
STALLED_S = 300

parser = argparse.ArgumentParser(prog="tests/bench/run --rebalance")
parser.add_argument("build")
parser.add_argument("work")
parser.add_argument("--against")
parser.add_argument("--files", type=int, default=100_000)
parser.add_argument("--mib", type=int, default=512)
parser.add_argument("--cases", default=",".join(CASES))
parser.add_argument("--rounds", type=int, default=1)
parser.add_argument("--quick", action="store_true")
options = parser.parse_args()
if options.quick:
    options.files, options.mib = 500, 4
builds = [options.build] + ([os.path.abspath(options.against)] if options.against else [])
figures = {}  # (case, row) -> build's index -> values


def memory_mib(process, field):
    return int(re.search(field + r":\s*(\d+)", read_text(f"/proc/{process.pid}/status"))[1]) / 1024


def write_synced(path, pieces):
    with open(path, "wb") as file:
        file.writelines(pieces)
        file.flush()
        os.fsync(file.fileno())


class Cluster:
    """The nodes of one build, by number. Node 1 has the store first, and is never replaced."""

    def __init__(self, index):
        self.index, self.programs = index, f"{builds[index]}/fs"
        self.directory = f"{options.work}/c{index}"
        self.nodes, self.last_number, self.loading_peak_mib = {}, 0, 0
        os.mkdir(self.directory)

    def host(self, number):
        return f"127.{self.index + 1}.{number >> 8}.{number & 255}"

    def spawn(self, number, program, *arguments):
        seed = [] if number == 1 else ["--seed", self.host(1)]
        with open(f"{self.directory}-{number}.log", "a") as log:
            return subprocess.Popen([f"{self.programs}/{program}", *arguments, "--host", self.host(number), *seed],
                                    stdout=log, stderr=log)

    def new_number(self):
        self.last_number += 1
        return self.last_number

    def start(self, number):
        self.nodes[number] = self.spawn(number, "toystored", "--data", f"{self.directory}/n{number}",
                                        "--name", f"n{number}")
        return number

    def destroy(self, *numbers):
        for number in numbers:
            self.nodes[number].kill()
            self.nodes.pop(number).wait()
            shutil.rmtree(f"{self.directory}/n{number}")

    def command(self, *words):
        return [f"{self.programs}/cli/toystore", "--node", self.host(1), *words]

    def status(self, number):
        """The node's own report, which costs it less than `toystore status`. Empty without an answer."""
        try:
            client = Client(self.host(number))
            with client.socket, client.stream:
                result, _ = client.call("Report", "status", "")
        except OSError:
            return {}
        return json.loads(as_bytes(result[1])) if result else {}

    def settle(self):
        wait_for("node 1", lambda: self.status(1).get("ready"))
        run(*self.command("status", "--json", "--wait", 3600))

    def cpu_s(self):
        return sum(time.clock_gettime(~node.pid << 3 | 2) for node in self.nodes.values())

    @contextlib.contextmanager
    def mounted(self):
        number = self.new_number()
        path = f"{self.directory}/m{number}"
        os.mkdir(path)
        process = self.spawn(number, "mount.toystore", path, "-f")
        wait_for(f"a mount at {path}", lambda: os.path.ismount(path))
        yield path
        run("umount", path)
        process.wait()

    def put_small_files(self):
        client = Client(self.host(1))
        client.socket.settimeout(STALLED_S)
        for first in range(0, options.files, PUTS_IN_FLIGHT):
            numbers = range(first, min(first + PUTS_IN_FLIGHT, options.files))
            client.socket.sendall(b"".join(
                pack([0, n, "CoordinatePut", [f"small/{n // 1000}/file-{n}", os.urandom(SMALL_BYTES)]])
                for n in numbers))
            for _ in numbers:
                _, _, error, result = unpack(client.stream)
                if error or result["outcome"] != "OK":
                    sys.exit(f"a put has failed: {error or result}")

    def load(self):
        """Fills node 1, and keeps its data directory for reset()."""
        self.start(self.new_number())
        self.settle()
        self.put_small_files()
        with self.mounted() as mount:
            for first in range(0, options.mib, LARGE_MIB):
                write_synced(f"{mount}/large-{first}",
                             (os.urandom(1 << 20) for _ in range(min(LARGE_MIB, options.mib - first))))
        self.loading_peak_mib = memory_mib(self.nodes[1], "VmHWM")
        self.nodes[1].terminate()
        self.nodes.pop(1).wait()
        os.rename(f"{self.directory}/n1", f"{self.directory}/loaded")

    def reset(self):
        self.destroy(*self.nodes)
        run("cp", "-a", f"{self.directory}/loaded", f"{self.directory}/n1")
        run("sync", "--file-system", self.directory)
        self.start(1)
        self.settle()


class Writer(threading.Thread):
    """The client. `calls` has the start, the duration and the error of each write."""

    def __init__(self, directory):
        super().__init__(daemon=True)
        self.directory, self.calls, self.stopping = directory, [], threading.Event()
        os.mkdir(directory)
        self.start()

    def run(self):
        while not self.stopping.wait(0.1):
            began, error = time.monotonic(), None
            try:
                write_synced(f"{self.directory}/{len(self.calls)}", [os.urandom(CLIENT_BYTES)])
            except OSError as failure:
                error = failure
            self.calls.append((began, time.monotonic() - began, error))

    def stop(self):
        self.stopping.set()
        self.join()

    def rows(self, period, first, last):
        """The rows for the calls that overlap with the time from `first` to `last`."""
        took = sorted(1000 * took for began, took, _ in self.calls if first <= began + took and began <= last) or [0]
        return {f"client {period}, median, ms": statistics.median(took),
                f"client {period}, 99th percentile, ms": took[len(took) * 99 // 100]}


def follow(cluster):
    """Waits for the rebalance. Returns the times at which the records and the bodies were complete."""
    records_at, mark, advanced_at = None, None, time.monotonic()
    while True:
        time.sleep(POLL_S)
        reports, now = [cluster.status(number) for number in cluster.nodes], time.monotonic()
        if records_at is None and all(
                report.get("place") == "in" and report["layout_members"] == 3 and report["live_layouts"] == 1
                and report["members_absent"] == report["partitions_unheld"] == 0 for report in reports):
            records_at = now
        if records_at is not None and all(report.get("chunks_missing") == 0 for report in reports):
            return records_at, now
        counters = [(report.get("partitions_held"), report.get("chunks_fetched")) for report in reports]
        if counters != mark:
            mark, advanced_at = counters, now
        if now - advanced_at > STALLED_S:
            sys.exit(f"the rebalance has made no progress for {STALLED_S} s")


def join(cluster):
    for _ in range(2):
        cluster.start(cluster.new_number())
    return follow(cluster)


def replace(cluster, dead):
    new = cluster.start(cluster.new_number())
    with subprocess.Popen(cluster.command("replace", f"n{dead}", f"n{new}", "--force"),
                          stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL) as command:
        times = follow(cluster)
    if command.returncode != 0:
        sys.exit(f"toystore replace has exited with {command.returncode}")
    return times


def rebalance(cluster, is_join):
    """Returns the start, the end and the rows that do not concern the client."""
    if not is_join:
        dead = max(cluster.nodes)
        cluster.destroy(dead)
        wait_for("the death of a node", lambda: cluster.status(1).get("members_absent") == 1)
    sources = list(cluster.nodes.values())
    before_mib = max(cluster.loading_peak_mib, *(memory_mib(source, "VmRSS") for source in sources))
    for source in sources:
        with open(f"/proc/{source.pid}/clear_refs", "w") as file:
            file.write("5")  # resets VmHWM
    began, cpu_before_s = time.monotonic(), cluster.cpu_s()
    records_at, ended = join(cluster) if is_join else replace(cluster, dead)
    cpu_s, peak_mib = cluster.cpu_s() - cpu_before_s, max(memory_mib(source, "VmHWM") for source in sources)

    rows = {"until all records are there, s": records_at - began, "until all bodies are there too, s": ended - began,
            "CPU time of all nodes, s": cpu_s}
    if options.files > 0:
        rows["records, s per million files"] = (records_at - began) * 1e6 / options.files
        rows["CPU time per file, µs"] = cpu_s * 1e6 / (options.files + -(-options.mib // LARGE_MIB))
    if options.mib > 0:
        rows["bodies, hours per TB"] = (ended - began) / 3600 * 1e12 / (options.mib << 20)
    rows["source's peak memory before, MiB"] = before_mib
    rows["source's peak memory above that, MiB"] = max(peak_mib - before_mib, 0)
    return began, ended, rows


def rebalance_under_client(cluster, is_join):
    with cluster.mounted() as mount:
        writer = Writer(f"{mount}/client-{cluster.last_number}")
        wait_for("the client's first calls", lambda: len(writer.calls) >= (5 if options.quick else 100))
        quiet_until = time.monotonic()
        began, ended, rows = rebalance(cluster, is_join)
        writer.stop()
    return {**rows, **writer.rows("before", 0, quiet_until), **writer.rows("during", began, ended),
            "client's longest call, ms": 1000 * max(took for _, took, _ in writer.calls),
            "client's failed calls": sum(error is not None for _, _, error in writer.calls)}


def measure(cluster, case):
    """A replacement continues with the three nodes that the case before it has left."""
    is_join = case.startswith("join")
    if is_join or not cluster.nodes:
        cluster.reset()
    if not is_join and len(cluster.nodes) == 1:
        join(cluster)
    cluster.settle()
    rows = rebalance_under_client(cluster, is_join) if case.endswith("client") else rebalance(cluster, is_join)[2]
    for row, value in rows.items():
        figures.setdefault((case, row), {}).setdefault(cluster.index, []).append(value)
    print(f"{case} of {builds[cluster.index]} took {rows['until all bodies are there too, s']:.0f} s", file=sys.stderr)


def print_table():
    print(f"{options.files} files of {SMALL_BYTES} bytes, and {options.mib} MiB in large files")
    rows = [["", "", "this build"] + (["other build", "ratio"] if options.against else [])]
    rows.append(["---"] * len(rows[0]))
    for (case, row), values in figures.items():
        summary = sum if row == "client's failed calls" else statistics.median
        numbers = [summary(values[index]) for index in range(len(builds))]
        cells = [f"{number:.3g}" if number < 100 else f"{number:.0f}" for number in numbers]
        if options.against:
            cells.append(f"{numbers[0] / numbers[1]:.2f}" if numbers[1] else "")
        rows.append([case, row, *cells])
    widths = [max(map(len, column)) for column in zip(*rows)]
    for row in rows:
        print("| " + " | ".join(cell.ljust(width) for cell, width in zip(row, widths)) + " |")


def main():
    cases = options.cases.split(",")
    if not set(cases) <= set(CASES) or options.rounds < 1 or min(options.files, options.mib) < 0:
        parser.error(f"the cases are {', '.join(CASES)}; --rounds must be positive, and sizes not negative")
    for build in builds:
        if not os.access(f"{build}/fs/cli/toystore", os.X_OK):
            parser.error(f"{build} is not a build directory that has fs/cli/toystore")
    clusters = [Cluster(index) for index in range(len(builds))]
    for cluster in clusters:
        cluster.load()
    for turn in range(options.rounds):
        for cluster in clusters[::-1] if turn % 2 else clusters:
            for case in cases:
                measure(cluster, case)
            cluster.destroy(*cluster.nodes)
    print_table()


if __name__ == "__main__":
    main()
