"""scale.py BUILD WORK [options] [JOB...]: builds the stores, and measures the jobs of tests/bench/scale."""

import argparse
import contextlib
import itertools
import os
import shutil
import sys
import time

from large_cluster import run
from scale_cluster import Cluster, CutOff, Failed, MemoryGroups, link_tree
from scale_flat_jobs import BOUNDED_ROWS
from scale_jobs import JOBS, SNAPSHOT, Bench

SPACE_PER_FILE = 1250  # the store, and a second one that a rebalance or a salvage writes
SPACE_PER_NAME = 2500
MEMORY_GROWTH_MAX = 1.2
COST_GROWTH_MAX = 2
OTHER = ", other build"


def numbers(text):
    return [int(size) for size in text.split(",")]


parser = argparse.ArgumentParser(prog="tests/bench/scale")
parser.add_argument("build")
parser.add_argument("work")
parser.add_argument("jobs", nargs="*")
parser.add_argument("--files", default="2000000,20000000", type=numbers)
parser.add_argument("--names", default="1000,100000,1000000", type=numbers)
parser.add_argument("--keep")
parser.add_argument("--seconds", type=int)
parser.add_argument("--against", type=os.path.abspath)
parser.add_argument("--list", action="store_true")
parser.add_argument("--quick", action="store_true")
options = parser.parse_intermixed_args()
SIZES = {"tree": [2000], "flat": [2000]} if options.quick else {"tree": options.files, "flat": options.names}
stores = os.path.abspath(options.keep or f"{options.work}/stores")


def say(text):
    print(text, file=sys.stderr, flush=True)


def open_cluster(directory, programs):
    return contextlib.closing(Cluster(options.build, directory, None if options.quick else MemoryGroups(), programs))


def run_nodes(directory, count, action=None):
    """Starts the nodes, and stops them cleanly once they have settled. An older build cannot open
    the store of a newer one, so these are the other build's."""
    with open_cluster(directory, options.against or options.build) as cluster:
        for number in range(1, count + 1):
            cluster.start(number)
        cluster.settle()
        if action:
            action(cluster)
        cluster.stop(*cluster.nodes)


def build_store(shape, files, place):
    """Makes PLACE/1 and PLACE/3: clusters of one and three nodes, which share their tables. A flat
    store has files only in the second."""
    began, draft, tool = time.monotonic(), f"{place}.draft", f"{options.build}/tests/bench/scale_store"
    shutil.rmtree(draft, ignore_errors=True)
    os.makedirs(f"{draft}/1")
    os.mkdir(f"{draft}/tables")
    run_nodes(f"{draft}/1", 1, lambda cluster: cluster.command("snapshot", SNAPSHOT))
    shutil.copytree(f"{draft}/1", f"{draft}/3")
    run_nodes(f"{draft}/3", 3)
    run(tool, shape, f"{draft}/1/n1", f"{draft}/tables", files)
    for count in (1, 3) if shape == "tree" else (3,):
        for number in range(1, count + 1):
            link_tree(f"{draft}/tables", f"{draft}/moving")
            run(tool, "add", f"{draft}/{count}/n{number}", f"{draft}/moving")
            os.rmdir(f"{draft}/moving")
        run_nodes(f"{draft}/{count}", count)
    shutil.rmtree(f"{draft}/tables")
    os.rename(draft, place)
    size = run("du", "-sh", place).split()[0]
    say(f"built the {shape} store of {files} files in {time.monotonic() - began:.0f} s: {size}")


def run_job(name, files, place, programs):
    """Returns the costs by row, the files per second by row, and whether the job has failed."""
    function, nodes = JOBS[name]
    directory = f"{options.work}/job"
    link_tree(f"{place}/{nodes}", directory)
    has_failed = False
    with open_cluster(directory, programs) as cluster:
        try:
            for number in range(1, nodes + 1):
                cluster.start(number)
            cluster.settle()
            function(Bench(cluster, files, options))
        except CutOff:
            pass
        except Failed as failure:
            say(f"{name} has failed with {files} files: {failure}")
            has_failed = True
    shutil.rmtree(directory)
    for row, cost in cluster.costs.items():
        say(f"{row}, {files} files: " + ", ".join(f"{cell(value)} {field}" for field, value in cost.items()))
    rates = {row: files * share / cluster.costs[row]["s"] for row, share in cluster.done.items() if share}
    return cluster.costs, rates, has_failed


def compare(name, files, place, rates):
    """Runs the job with the other build. Returns its costs by row, a line for each ratio, and whether it has failed."""
    costs, other_rates, has_failed = run_job(name, files, place, options.against)
    lines = [f"{row}, {files} files: {rates[row] / rate:.2f} times as fast as the other build "
             f"({rates[row]:.0f} and {rate:.0f} files of the store per second)"
             for row, rate in other_rates.items() if row in rates]
    return {row + OTHER: cost for row, cost in costs.items()}, lines, has_failed


def cell(value):
    if isinstance(value, str):
        return value
    return f"{value:.2g}" if value < 10 else f"{value:.0f}"


def print_table(costs):
    fields = list(next(iter(next(iter(costs.values())).values())))
    rows = [["job", "files", *fields], ["---"] * (len(fields) + 2)]
    rows += [[row, str(files), *map(cell, cost.values())] for row in costs for files, cost in costs[row].items()]
    widths = [max(map(len, column)) for column in zip(*rows)]
    for row in rows:
        print("| " + " | ".join(text.ljust(width) for text, width in zip(row, widths)) + " |")


def memory_grows(costs, sizes):
    """A short job fills the caches of a large store sooner, because opening a table reads its index. So
    each job is granted at least the memory that serving requests takes in the first store."""
    peaks = {row: [by_size[size]["node, MiB"] for size in (sizes[0], sizes[-1])]
             for row, by_size in costs.items()
             if sizes[0] in by_size and sizes[-1] in by_size and not row.endswith(OTHER)}
    serving = max((small for row, (small, _) in peaks.items() if row.endswith((" gets", " puts"))), default=0)
    growing = [row for row, (small, large) in peaks.items() if large > MEMORY_GROWTH_MAX * max(small, serving)]
    for row in growing:
        print(f"A node's peak memory grows by over 20 %: {row}")
    return bool(growing)


def cost_grows(costs):
    grows = False
    for row, (reference, beyond) in BOUNDED_ROWS.items():
        sizes = sorted(size for size in costs.get(row, ()) if size >= beyond)
        for size, field in itertools.product(sizes[1:], ("rows read", "CPU, s")):
            if costs[row][size][field] > COST_GROWTH_MAX * costs[reference][sizes[0]][field]:
                print(f"With {size} names, '{field}' is over twice that with {sizes[0]}: {row}")
                grows = True
    return grows


def check_space(needed):
    os.makedirs(stores, exist_ok=True)
    kept = int(run("du", "-sb", stores).split()[0])
    say(f"This needs up to {needed / 1e9:.3g} GB in {stores}" + (f" and {options.work}." if options.keep else "."))
    if os.stat(stores).st_dev != os.stat(options.work).st_dev:
        sys.exit("The jobs run on hard links of the stores, so set TMPDIR to the file system of --keep.")
    if shutil.disk_usage(stores).free + kept < needed:
        sys.exit("There is not so much free space. Set TMPDIR to another file system, or choose smaller sizes.")


def run_jobs(shape, jobs):
    """Returns whether a job has failed, or has a cost that grows."""
    sizes, is_flat = SIZES[shape], shape == "flat"
    check_space((SPACE_PER_NAME if is_flat else SPACE_PER_FILE) * max(sizes))
    costs, ratios, has_failed = {}, [], False
    for files in sizes:
        place = f"{stores}/flat-{files}" if is_flat else f"{stores}/{files}"
        if not os.path.exists(place):
            build_store(shape, files, place)
        for name in jobs:
            rows, rates, failed = run_job(name, files, place, options.build)
            has_failed |= failed
            if options.against:
                other_rows, lines, failed = compare(name, files, place, rates)
                rows, ratios, has_failed = {**rows, **other_rows}, ratios + lines, has_failed or failed
            for row, cost in rows.items():
                costs.setdefault(row, {})[files] = cost
        if not options.keep:
            shutil.rmtree(place)
    if costs:
        print_table(costs)
    for line in ratios:
        print(line)
    return (cost_grows(costs) if is_flat else memory_grows(costs, sizes)) or has_failed


def main():
    if options.list:
        print(*JOBS)
        return 0
    chosen = set(options.jobs or JOBS)
    if not chosen <= {*JOBS, "flat"} or any(size <= 0 or size % 1000 for size in SIZES["tree"] + SIZES["flat"]):
        parser.error(f"the jobs are {', '.join(JOBS)}; the sizes must be multiples of 1000")
    if options.against and not os.access(f"{options.against}/fs/toystored", os.X_OK):
        parser.error("--against needs a build directory that has fs/toystored")
    flat = [name for name in JOBS if name.startswith("flat-") and chosen & {name, "flat"}]
    chosen -= {*flat, "flat"}
    tree = [name for name in JOBS if name in chosen or (name == "requests" and chosen and len(SIZES["tree"]) > 1)]
    return int(any([run_jobs(shape, jobs) for shape, jobs in (("tree", tree), ("flat", flat)) if jobs]))


if __name__ == "__main__":
    sys.exit(main())
