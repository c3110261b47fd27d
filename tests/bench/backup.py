"""backup.py WORK [options] [SHAPE...]: measures the commands of tests/bench/backup."""

import argparse
import concurrent.futures
import contextlib
import json
import os
import shutil
import subprocess
import sys
import time

from s3client import Client
from shapes import Site

HOST, S3 = "127.0.0.2", "127.0.0.2:9000"
SHARES = {"tree": 1, "flat": 2, "pairs": 20, "adjacent": 20, "links": 20, "versions": 20, "keys": 20, "history": 400}
VERSIONS_PER_KEY = {"versions": 10, "keys": 1, "history": 100000}  # at most
MEMORY_MAX_MIB, WRITERS, START_S = 256, 8, 60
LINKS_MAX = 64999  # besides the first name of the file

parser = argparse.ArgumentParser(prog="tests/bench/backup")
parser.add_argument("work")
parser.add_argument("shapes", nargs="*")
parser.add_argument("--files", default=2000000, type=int)
parser.add_argument("--nodes", default=1, type=int, choices=range(1, 10))
parser.add_argument("--chain", action="store_true")
options = parser.parse_intermixed_args()
if not SHARES.keys() >= set(options.shapes):
    parser.error(f"the shapes are {', '.join(SHARES)}")


def await_members(site, count):
    deadline = time.monotonic() + START_S
    while True:
        status = json.loads(subprocess.run([*site.command, "--json", "status"], capture_output=True).stdout or "{}")
        if (status.get("layout_members"), status.get("live_layouts")) == (count, 1) and \
                subprocess.run([*site.command, "put", "ready", "yes"], capture_output=True).returncode == 0:
            return
        assert time.monotonic() < deadline, f"node {count} does not come up"
        time.sleep(0.1)


@contextlib.contextmanager
def new_nodes(site):
    nodes = []
    try:
        for i in range(options.nodes):
            own = ["--host", f"127.0.0.{2 + i}", "--seed", HOST] if i else ["--host", HOST, "--s3", S3]
            with open(f"{options.work}/node.log", "a") as log:
                nodes.append(subprocess.Popen(["toystored", "--data", f"data{i}", "--name", f"n{i}", *own],
                                              stdout=log, stderr=log))
            await_members(site, len(nodes))
        yield nodes
    finally:
        for node in nodes:
            node.kill()
            node.wait()


def put_versions(site, count, per_key):
    lines = subprocess.check_output([*site.command, "key", "add", "bench"], text=True, stderr=subprocess.DEVNULL)
    os.environ.update(line.split("=", 1) for line in lines.splitlines() if line.startswith("AWS_"))
    client = Client(S3)
    client.request("PUT", "/source").expect(200)
    client.request("PUT", "/source", query={"versioning": ""},
                   body=b"<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>").expect(200)

    def write(first):
        writer = Client(S3)
        for key in range(first, -(-count // per_key), WRITERS):
            for version in range(min(per_key, count - key * per_key)):
                writer.request("PUT", f"/source/top/document-{key:08}.dat", body=b"%d" % version).expect(200)
    with concurrent.futures.ThreadPoolExecutor(WRITERS) as pool:
        list(pool.map(write, range(WRITERS)))


def rename_all():
    os.mkdir("mount")
    subprocess.run(["mount.toystore", "mount", "--seed", HOST, "--host", "127.0.0.21"], check=True,
                   capture_output=True)
    try:
        os.rename("mount/source/top", "mount/source/renamed")
    finally:
        subprocess.run(["umount", "mount"], check=True)


def run_jobs(site, shape, count):
    """Yields the name and the Cost of each command."""
    def back_up(name):
        if options.chain or shape in VERSIONS_PER_KEY:
            return site.run("backup", f"chain/{name}", "source", "--index", "index")
        return site.run("backup", os.devnull, "source", "--index", "index")

    os.mkdir("chain")
    if shape in VERSIONS_PER_KEY:
        put_versions(site, count, VERSIONS_PER_KEY[shape])
        yield None, None
    else:
        yield "restore", site.create(shape, count, "source")
    yield "full backup", back_up("1.tar")
    yield "incremental", back_up("2.tar")
    if options.chain and shape not in VERSIONS_PER_KEY:
        rename_all()
        yield "incremental, all renamed", back_up("3.tar")
    if options.chain or shape in VERSIONS_PER_KEY:
        yield "restore of the chain", site.run("restore", "chain", "copy")
    if options.chain and shape not in VERSIONS_PER_KEY:
        yield "restore --only", site.run("restore", "chain", "part", "--only", "renamed")


def measure(shape, restores):
    """Prints a row for each job, and returns the highest peak. Adds the first restore's times to `restores`."""
    count, peak_mib = max(options.files // SHARES[shape], 1), 0
    if shape == "links":
        count = min(count, LINKS_MAX)
    os.mkdir(f"{options.work}/{shape}")
    os.chdir(f"{options.work}/{shape}")
    site = Site(HOST)
    with new_nodes(site) as nodes:
        node_s = 0
        for job, cost in run_jobs(site, shape, count):
            before_s, node_s = node_s, sum(time.clock_gettime(~node.pid << 3 | 2) for node in nodes)
            if job is None:
                continue
            cpu_s, peak_mib = cost.cpu_s + node_s - before_s, max(peak_mib, cost.memory_mib)
            print(f"{shape:9}{count:8} {job:25}{cost.memory_mib:6.1f}{cost.temporary_mib:11.0f}{cost.seconds:8.1f}"
                  f"{cost.seconds * 1e6 / count:15.1f}{cpu_s * 1e6 / count:21.1f}", flush=True)
            if job.startswith("restore"):
                restores.setdefault(shape, (cost.seconds / count, cpu_s / count))
    os.chdir(options.work)
    shutil.rmtree(shape)
    return peak_mib


def print_ratios(restores):
    seconds, cpu_s = restores.pop("tree")
    print(f"\n{'restore, in plain files':25}{'time':>8}{'all CPU':>9}")
    for shape, times in restores.items():
        print(f"{shape:25}{times[0] / seconds:8.1f}{times[1] / cpu_s:9.1f}")


print(f"{'shape':9}{'count':>8} {'command':25}{'MiB':>6}{'TMPDIR MiB':>11}{'s':>8}{'s per million':>15}"
      f"{'all CPU per million':>21}", flush=True)
first_restores = {}
peaks_mib = [measure(shape, first_restores) for shape in options.shapes or SHARES]
if "tree" in first_restores and len(first_restores) > 1:
    print_ratios(first_restores)
if max(peaks_mib) > MEMORY_MAX_MIB:
    sys.exit(f"a command takes over {MEMORY_MAX_MIB} MiB")
