"""The jobs of scale.py. Each begins with its own copy of the store, on settled nodes."""

import glob
import json
import os
import random
import re
import shutil
import time

from large_cluster import read_text, run
from register_load import Client, pack, unpack
from s3client import Client as S3Client
from scale_cluster import CutOff, Failed, s3_address

JOBS = {}
FILES_PER_PACK = 2000  # 100 million files in 50 TB
IN_FLIGHT = 32
SNAPSHOT = "base"
SWEEP_ENDED = "collected the orphaned chunks"


def job(nodes=1):
    def register(function):
        JOBS[function.__name__.replace("_", "-")] = function, nodes
        return function
    return register


class Bench:
    """What a job gets: the cluster, the size of its store, and the amount of work to do."""

    def __init__(self, cluster, files, options):
        self.cluster, self.files, self.limit_s = cluster, files, options.seconds
        self.requests, self.rest_s = (200, 1) if options.quick else (20_000, 30)
        self.is_quick = options.quick
        self.random = random.Random(1)

    def measure(self, name):
        return self.cluster.measure(name, self.limit_s)

    def directory(self):
        number = self.random.randrange(self.files // 1000)
        return f"data/p{number // 100:03}/d{number % 100:03}"

    def inline_file(self):
        return f"{self.directory()}/file-{2 * self.random.randrange(500):03}"

    def call_all(self, method, count, *arguments):
        client = Client("127.0.0.1")
        client.socket.settimeout(60)
        with client.socket, client.stream:
            for first in range(0, count, IN_FLIGHT):
                numbers = range(first, min(first + IN_FLIGHT, count))
                client.socket.sendall(b"".join(pack([0, n, method, [self.inline_file(), *arguments]]) for n in numbers))
                for _ in numbers:
                    _, _, error, _ = unpack(client.stream)
                    if error:
                        raise Failed(f"{method}: {error}")

    def serve(self, *options, **how):
        self.cluster.start(1, *options, **how)
        self.cluster.wait_for(lambda: self.cluster.report().get("ready"))
        self.call_all("CoordinateGet", 1)

    def command(self, name, *words):
        with self.measure(name):
            return read_text(self.cluster.command(*words))

    def s3(self):
        self.cluster.command("key", "add", "bench", "--import")
        return S3Client(s3_address(1))


@job()
def start(bench):
    bench.cluster.stop(1)
    with bench.measure("start"):
        bench.serve()


@job()
def crash(bench):
    bench.cluster.stop(1, crash=True)
    with bench.measure("crash: until it serves"):
        bench.serve()
    with bench.measure("crash: until it has counted"):
        bench.cluster.settle()


@job()
def requests(bench):
    """There are enough to fill all caches."""
    count = 3 * bench.requests
    with bench.measure(f"{count} gets"):
        bench.call_all("CoordinateGet", count)
    with bench.measure(f"{count} puts"):
        bench.call_all("CoordinatePut", count, os.urandom(100))


@job()
def check(bench):
    report = json.loads(bench.command("check", "check", "--json"))
    if report["files"] != bench.files:
        raise Failed(f"the check has found {report['files']} files")


@job()
def repair(bench):
    try:
        bench.command("repair", "repair")
    except CutOff:
        bench.cluster.done["repair"] = bench.cluster.report().get("scrub_permille", 0) / 1000
        raise


@job()
def scrub(bench):
    with bench.measure(f"scrub: {bench.rest_s} s at rest"):
        time.sleep(bench.rest_s)


@job()
def salvage(bench):
    """Overwrites a block in the middle of a table of records, and lets a scrub find it."""
    cluster = bench.cluster
    cluster.stop(1)
    table = max(glob.glob(f"{cluster.directory}/n1/db/*.sst"), key=os.path.getsize)
    shutil.copy(table, f"{table}.copy")
    with open(f"{table}.copy", "r+b") as file:
        file.seek(os.path.getsize(table) // 2)
        file.write(bytes(512))
    os.rename(f"{table}.copy", table)
    open(f"{cluster.directory}/n1/db.is-damaged", "w").close()
    with bench.measure("salvage"):
        bench.serve()


@job()
def usage(bench):
    bench.command("du", "du", "data")


@job()
def quota(bench):
    """Measures the first count, and then a write and a query, which must not count again."""
    cluster = bench.cluster

    def is_counted():
        shown = json.loads(read_text(cluster.command("--json", "quota")))[0]
        return shown["counted"] and not shown["counting"]
    with bench.measure("quota: first count"):
        cluster.command("quota", "data", "1P")
        cluster.wait_for(is_counted)
    cluster.stop(1)
    bench.serve()
    with bench.measure("quota: put and query after a restart"):
        cluster.command("put", "data/new", "value")
        if not is_counted():
            raise Failed("the quota is counted again")


@job()
def sweep(bench):
    """The short probe interval shortens the wait for a dead mount from minutes to seconds."""
    cluster, soon = bench.cluster, ["--probe-interval", 20]
    cluster.stop(1)
    bench.serve(*soon, "--log-level", "debug")
    mount = cluster.mount(*soon)
    with open(f"{mount}/written", "wb") as file:
        file.write(os.urandom(1 << 20))
    with bench.measure(f"sweep: {bench.rest_s} s after an unmount"):
        run("umount", mount)
        time.sleep(bench.rest_s)
    mount = cluster.mount(*soon)
    with open(f"{mount}/unpublished", "wb", buffering=0) as file:
        file.write(os.urandom(8 << 20))
        passes = cluster.log("n1").count(SWEEP_ENDED)
        cluster.mounts[mount].kill()
        run("umount", "-l", mount)
        os.dup2(os.open(os.devnull, os.O_WRONLY), file.fileno())
    with bench.measure("sweep: after a killed mount"):
        cluster.wait_for(lambda: cluster.log("n1").count(SWEEP_ENDED) > passes)


@job()
def collect(bench):
    with bench.measure("tombstone collection"):
        bench.cluster.command("collect")
        bench.cluster.wait_for(lambda: bench.cluster.report()["tombstones"] == 0)


@job(nodes=3)
def snapshot(bench):
    bench.call_all("CoordinatePut", 200, b"recent")
    bench.command("snapshot", "snapshot", "new")


@job()
def expiry(bench):
    with bench.measure("expiry of a snapshot"):
        bench.cluster.command("snapshot", "--release", SNAPSHOT)
        bench.cluster.wait_for(lambda: bench.cluster.report()["deleted_bytes_kept"] == 0)


@job()
def early_expiry(bench):
    """A small disk for chunks runs short, while an automatic snapshot keeps a deleted file on it."""
    cluster, disk = bench.cluster, f"{bench.cluster.directory}/disk"
    os.mkdir(disk)
    run("mount", "-t", "tmpfs", "-o", "size=64m", "tmpfs", disk)
    try:
        cluster.stop(1)
        bench.serve("--disk", disk)
        with open(f"{cluster.mount()}/large", "wb") as file:
            file.write(os.urandom(20 << 20))
        written_us = time.time() * 1e6
        cluster.wait_for(lambda: max(map(int, re.findall(
            r'"us": *(\d+)', read_text(cluster.command("history", "--json"))))) > written_us)
        cluster.command("rm", "large")
        with bench.measure("early expiry"):
            run("fallocate", "-l", "38M", f"{disk}/other")
            cluster.wait_for(lambda: shutil.disk_usage(disk).free > 16 << 20)
    finally:
        run("umount", "-l", disk)


@job()
def packs(bench):
    """Each pack has one small body, and stands for a GiB."""
    cluster, count = bench.cluster, max(bench.files // FILES_PER_PACK, 10)
    cluster.stop(1)
    bench.serve(program="tests/bench/toystored_tiny_packs")
    mount = cluster.mount()
    for number in range(count):
        with open(f"{mount}/body-{number}", "wb") as file:
            file.write(os.urandom(40_000))
    run("umount", mount)
    cluster.mounts[mount].wait()
    cluster.stop(1)
    found = sum(len(names) for _, _, names in os.walk(f"{cluster.directory}/n1/packs"))
    if found < count:
        raise Failed(f"the node has {found} packs instead of {count}")
    with bench.measure("packs: start"):
        bench.serve()
    with bench.measure(f"packs: {bench.rest_s} s at rest"):
        time.sleep(bench.rest_s)


@job()
def lifecycle(bench):
    rule = "<Rule><Status>Enabled</Status><Filter/><Expiration><Days>36500</Days></Expiration></Rule>"
    s3 = bench.s3()
    with bench.measure("lifecycle: a pass that deletes nothing"):
        s3.request("PUT", "/data", query={"lifecycle": ""},
                   body=f"<LifecycleConfiguration>{rule}</LifecycleConfiguration>").expect(200)
        bench.cluster.wait_for(lambda: " old versions" in read_text(bench.cluster.command("log")))


def miss_writes(bench, name, count):
    cluster = bench.cluster
    cluster.stop(3)
    bench.call_all("CoordinatePut", count, b"missed")
    with bench.measure(name):
        cluster.start(3)
        cluster.settle()


@job(nodes=3)
def catch_up(bench):
    miss_writes(bench, "catch-up: 200 missed writes", 200)


@job(nodes=3)
def hints(bench):
    miss_writes(bench, f"hints: {bench.requests} missed writes", bench.requests)


@job()
def rebalance(bench):
    with bench.measure("rebalance: a second node joins"):
        bench.cluster.start(2)
        bench.cluster.settle()


@job()
def backup(bench):
    index = f"{bench.cluster.directory}/index"
    for name in "backup: full", "backup: incremental":
        with bench.measure(name):
            bench.cluster.command("backup", "-", "data", "--index", index, output=os.devnull)


@job()
def listing(bench):
    mount, s3 = bench.cluster.mount(), bench.s3()
    with bench.measure("readdir: 1,000 names"):
        names = os.listdir(f"{mount}/{bench.directory()}")
    with bench.measure("S3 listing: 10 keys"):
        prefix = bench.directory().removeprefix("data/") + "/file-12"
        page = s3.request("GET", "/data", query={"list-type": "2", "prefix": prefix}).expect(200)
    if len(names) != 1000 or page.body.count(b"<Key>") != 10:
        raise Failed("a listing is incomplete")


@job()
def first_fsync(bench):
    """The mount takes leases for what it reads."""
    mount = bench.cluster.mount()
    with bench.measure("open and first fsync: 100 files"):
        for number in range(100):
            with open(f"{mount}/{bench.directory()}/file-{2 * number + 1:03}", "r+b") as file:
                file.write(file.read(100))
                file.flush()
                os.fsync(file.fileno())


@job(nodes=3)
def status(bench):
    bench.cluster.command("status", "--wait", 60)
    bench.command("status", "status")
