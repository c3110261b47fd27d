"""The jobs of scale.py in the flat buckets of scale_flat.c. At each size, a row does the same work."""

import errno
import itertools
import json
import os
import time

from large_cluster import read_text
from s3client import Client as S3Client
from scale_cluster import Failed, s3_address
from scale_jobs import job

BOUNDED_ROWS = {}  # for each: the row, and the least size of its directory, whose cost it must not outgrow
BUCKETS = "plain", "versioned"
BATCH = 100  # the keys of a page by marker, and the names that a queue's consumer takes at once
LEASE_S = 2
LEFT_IN_QUEUE = 1000
UNCACHED_NAMES = 100_000  # a mount caches all of a smaller directory, and then hardly asks the nodes


def measure_bounded(bench, name, beyond=0, reference=None):
    BOUNDED_ROWS[name] = reference or name, beyond
    return bench.measure(name)


def measure_cheapest(bench, row, action, beyond=0):
    passes = []
    for _ in range(1 if bench.is_quick else len(bench.cluster.nodes)):
        with measure_bounded(bench, row, beyond):
            action()
        passes.append(bench.cluster.costs[row])
        time.sleep(LEASE_S if beyond and not bench.is_quick else 0)  # or a mount answers from its cache
    bench.cluster.costs[row] = min(passes, key=lambda cost: cost["CPU, s"])


def names_per_row(bench):
    return BATCH if bench.is_quick else 1000


def expect(found, wanted, what):
    if found != wanted:
        raise Failed(f"{what}: {found} instead of {wanted}")


def key_of(bench, number):
    return f"{chr(ord('a') + number * 10 // bench.files)}-{number:08}"


def s3_clients(cluster):
    """Yields a client of each node in turn."""
    clients = [S3Client(s3_address(number)) for number in cluster.nodes]
    for client in clients:
        cluster.wait_for(lambda: client.request("GET", "/").status == 200)
    return itertools.cycle(clients)


def list_page(clients, bucket, query, count, element="Key"):
    texts = next(clients).request("GET", f"/{bucket}", query).expect(200).texts(element)
    expect(len(texts), count, f"items of {bucket} with {query}")
    return texts


def measure_passes(bench, name, action):
    """The cold pass has to open tables, and to read the objects from the disk. Once every replica has
    cached those blocks, the cheapest of three passes counts. Each asks another node for a given page."""
    others = range(0 if bench.is_quick else len(bench.cluster.nodes) - 1)
    for bucket in BUCKETS:
        with bench.measure(f"S3, {bucket}: {name}, cold"):
            action(bucket)
        for _ in others:
            action(bucket)
    time.sleep(0 if bench.is_quick else LEASE_S)
    for bucket in BUCKETS:
        measure_cheapest(bench, f"S3, {bucket}: {name}", lambda: action(bucket))


@job(nodes=3)
def flat_pages(bench):
    """A row lists consecutive keys from the middle of the directory."""
    cluster, count = bench.cluster, names_per_row(bench)
    first = (bench.files - count) // 2 // 10 * 10
    start = key_of(bench, first - 1) if first else ""

    def by_prefix(bucket):
        for number in range(first, first + count, 10):
            list_page(clients, bucket, {"list-type": 2, "prefix": key_of(bench, number)[:-1]}, 10)

    def by_marker(bucket, query, name, marker):
        for _ in range(count // BATCH):
            marker = list_page(clients, bucket, {**query, name: marker, "max-keys": BATCH}, BATCH)[-1]

    def by_delimiter(bucket):
        for _ in range(count // BATCH):
            list_page(clients, bucket, {"list-type": 2, "delimiter": "-"}, 10, "CommonPrefixes/Prefix")

    rows = {f"{count // 10} pages of 10 keys by prefix": by_prefix,
            f"{count // BATCH} pages of {BATCH} keys by marker": lambda bucket: by_marker(bucket, {}, "marker", start),
            f"{count // BATCH} pages of {BATCH} versions by marker":
                lambda bucket: by_marker(bucket, {"versions": ""}, "key-marker", start),
            f"{count // BATCH} pages of 10 common prefixes": by_delimiter,
            f"{count // BATCH} pages of {BATCH} keys after deletions":
                lambda bucket: by_marker(f"{bucket}-queue", {}, "marker", "")}
    bench.s3()
    for name, action in rows.items():
        if not bench.is_quick:
            cluster.restart()
        clients = s3_clients(cluster)
        measure_passes(bench, name, action)


def consume(path, count):
    """Takes the first names of a new listing, and deletes them, until it has had `count`."""
    for _ in range(count // BATCH):
        with os.scandir(path) as entries:
            names = [entry.name for entry in itertools.islice(entries, BATCH)]
        expect(len(names), BATCH, f"names in {path}")
        for name in names:
            os.unlink(f"{path}/{name}")


@job(nodes=3)
def flat_queue(bench):
    """Emptying is linear if neither the first nor the last names cost more than the first of a smaller queue."""
    mount, count = bench.cluster.mount(), names_per_row(bench)
    for bucket in BUCKETS:
        queue = f"{mount}/{bucket}-queue"
        row = f"ls, {bucket}: {LEFT_IN_QUEUE} names after deletions"
        with bench.measure(f"{row}, cold"):  # has to open tables, which are larger in a larger store
            expect(len(os.listdir(queue)), LEFT_IN_QUEUE, f"names in {queue}")
        time.sleep(0 if bench.is_quick else LEASE_S)
        measure_cheapest(bench, row, lambda: os.listdir(queue), UNCACHED_NAMES)
        first = f"queue, {bucket}: the first {count} names"
        with measure_bounded(bench, first, UNCACHED_NAMES):
            consume(f"{mount}/{bucket}", count)
        with measure_bounded(bench, f"queue, {bucket}: the last {count} names", UNCACHED_NAMES, first):
            consume(queue, count)
        expect(len(os.listdir(queue)), LEFT_IN_QUEUE - count, f"names in {queue}")


def write_file(path):
    with open(path, "wb") as file:
        file.write(bytes(4096))
        file.flush()
        os.fsync(file.fileno())


def is_refused(path):
    try:
        write_file(path)
    except OSError as error:
        if error.errno != errno.EDQUOT:
            raise
        return True
    return False


@job(nodes=3)
def flat_quota(bench):
    """After the restart only the stored count is known, and a recount may run beside each row."""
    cluster = bench.cluster

    def quota_of(bucket):
        return next(quota for quota in json.loads(read_text(cluster.command("quota", "--json")))
                    if quota["path"].strip("/") == bucket)

    for bucket in BUCKETS:
        with bench.measure(f"quota, {bucket}: the first count"):
            cluster.command("quota", bucket, "100K")
            cluster.wait_for(lambda: quota_of(bucket)["counted"])
    cluster.restart()
    mount = cluster.mount()
    for bucket in BUCKETS:
        with bench.measure(f"quota, {bucket}: a refused write after a restart"):
            expect(is_refused(f"{mount}/{bucket}/refused"), True, "a write over the quota is refused")
        with bench.measure(f"quota, {bucket}: toystore quota"):
            expect(quota_of(bucket)["files_used"] >= bench.files, True, "the quota counts all files")
        cluster.command("quota", bucket, "1T")
        cluster.wait_for(lambda: not is_refused(f"{mount}/{bucket}/accepted"))
        with bench.measure(f"quota, {bucket}: 100 writes"):
            for number in range(100):
                write_file(f"{mount}/{bucket}/new-{number}")


@job(nodes=3)
def flat_du(bench):
    for bucket in BUCKETS:
        usage = json.loads(bench.command(f"du, {bucket}", "du", "--json", bucket))
        expect(usage["files"], bench.files, f"files in {bucket}")
