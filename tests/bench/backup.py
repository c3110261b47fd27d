"""backup.py WORK [options] [SHAPE...]: measures the commands of tests/bench/backup."""

import argparse
import concurrent.futures
import contextlib
import os
import shutil
import subprocess
import sys
import time

from s3client import Client
from shapes import Site

HOST, S3 = "127.0.0.2", "127.0.0.2:9000"
SHARES = {"tree": 1, "flat": 2, "pairs": 20, "links": 20, "versions": 20}
MEMORY_MAX_MIB, VERSIONS_PER_KEY, WRITERS, START_S = 256, 10, 8, 60
LINKS_MAX = 64999  # besides the first name of the file

parser = argparse.ArgumentParser(prog="tests/bench/backup")
parser.add_argument("work")
parser.add_argument("shapes", nargs="*")
parser.add_argument("--files", default=2000000, type=int)
parser.add_argument("--chain", action="store_true")
options = parser.parse_intermixed_args()
if not SHARES.keys() >= set(options.shapes):
    parser.error(f"the shapes are {', '.join(SHARES)}")


@contextlib.contextmanager
def new_node(site):
    with open(f"{options.work}/node.log", "a") as log:
        node = subprocess.Popen(["toystored", "--data", "data", "--host", HOST, "--s3", S3], stdout=log, stderr=log)
    try:
        deadline = time.monotonic() + START_S
        while subprocess.run([*site.command, "put", "ready", "yes"], capture_output=True).returncode != 0:
            assert time.monotonic() < deadline, "the node does not come up"
            time.sleep(0.1)
        yield node
    finally:
        node.kill()
        node.wait()


def put_versions(site, count):
    lines = subprocess.check_output([*site.command, "key", "add", "bench"], text=True, stderr=subprocess.DEVNULL)
    os.environ.update(line.split("=", 1) for line in lines.splitlines() if line.startswith("AWS_"))
    client = Client(S3)
    client.request("PUT", "/source").expect(200)
    client.request("PUT", "/source", query={"versioning": ""},
                   body=b"<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>").expect(200)

    def write(first):
        writer = Client(S3)
        for key in range(first, count // VERSIONS_PER_KEY, WRITERS):
            for version in range(VERSIONS_PER_KEY):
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
        if options.chain or shape == "versions":
            return site.run("backup", f"chain/{name}", "source", "--index", "index")
        return site.run("backup", os.devnull, "source", "--index", "index")

    os.mkdir("chain")
    if shape == "versions":
        put_versions(site, count)
        yield None, None
    else:
        yield "restore", site.create(shape, count, "source")
    yield "full backup", back_up("1.tar")
    yield "incremental", back_up("2.tar")
    if options.chain and shape != "versions":
        rename_all()
        yield "incremental, all renamed", back_up("3.tar")
    if options.chain or shape == "versions":
        yield "restore of the chain", site.run("restore", "chain", "copy")
    if options.chain and shape != "versions":
        yield "restore --only", site.run("restore", "chain", "part", "--only", "renamed")


def measure(shape):
    """Prints a row for each job, and returns the highest peak."""
    count, peak_mib = options.files // SHARES[shape], 0
    if shape == "links":
        count = min(count, LINKS_MAX)
    os.mkdir(f"{options.work}/{shape}")
    os.chdir(f"{options.work}/{shape}")
    site = Site(HOST)
    with new_node(site) as node:
        node_s = 0
        for job, cost in run_jobs(site, shape, count):
            before_s, node_s = node_s, time.clock_gettime(~node.pid << 3 | 2)
            if job is None:
                continue
            cpu_s, peak_mib = cost.cpu_s + node_s - before_s, max(peak_mib, cost.memory_mib)
            print(f"{shape:9}{count:8} {job:25}{cost.memory_mib:6.1f}{cost.temporary_mib:11.0f}{cost.seconds:8.1f}"
                  f"{cost.seconds * 1e6 / count:15.1f}{cpu_s * 1e6 / count:21.1f}", flush=True)
    os.chdir(options.work)
    shutil.rmtree(shape)
    return peak_mib


print(f"{'shape':9}{'count':>8} {'command':25}{'MiB':>6}{'TMPDIR MiB':>11}{'s':>8}{'s per million':>15}"
      f"{'all CPU per million':>21}", flush=True)
if max(map(measure, options.shapes or SHARES)) > MEMORY_MAX_MIB:
    sys.exit(f"a command takes over {MEMORY_MAX_MIB} MiB")
