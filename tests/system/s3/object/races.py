"""The races of races.sh. A request may fail with 503 or a broken connection, and is then repeated
through another node. No other wrong answer is allowed."""

import http.client
import itertools
import os
import random
import signal
import threading
import time
from concurrent.futures import ThreadPoolExecutor

from common import Bucket, Upload, data, equal, etag_of, read, run, wait_for

LONG = os.environ.get("TOYSTORE_LONG") == "1"
PAIRS, ROUNDS, COMPLETIONS = (10000, 300, 30) if LONG else (300, 15, 3)
THREADS = 6


def attempt(request):
    """Returns the response, or None if the outcome is unknown."""
    try:
        response = request()
    except (OSError, http.client.HTTPException):
        return None
    return None if response.status == 503 or response.code in ("ServiceUnavailable", "SlowDown") else response


def insist(request, first):
    """Calls request(via) for one node after the other, until one answers."""
    turns = itertools.count(first)
    return wait_for(lambda: attempt(lambda: request(next(turns))), 180)


def kill(bucket, via):
    """Returns when the node serves again."""
    path = f"{os.environ['WORK']}/pid{via % 3 + 1}"
    pid = read(path)
    os.kill(int(pid), signal.SIGKILL)
    wait_for(lambda: read(path) != pid)
    wait_for(lambda: attempt(lambda: Bucket(bucket.name).head("none", via=via)), 180)


def in_threads(bucket, work, count, kills):
    """Runs work(bucket, n) for all n below count, and kills a node `kills` times meanwhile."""
    local, finished = threading.local(), []

    def one(n):
        local.bucket = getattr(local, "bucket", None) or Bucket(bucket.name)
        try:
            return work(local.bucket, n)
        finally:
            finished.append(n)

    with ThreadPoolExecutor(THREADS) as pool:
        results = [pool.submit(one, n) for n in range(count)]
        for turn in range(1, kills + 1):
            wait_for(lambda: len(finished) >= count * turn // (kills + 1), 600)
            kill(bucket, turn)
        return [result.result() for result in results]


def put_read_delete(bucket, n):
    """Returns the key if a PUT with an unknown outcome may still bring it back."""
    choose = random.Random(n).choice
    key = "".join(choose("ab") + "/" for _ in range(choose((1, 2, 3, 3)))) + f"k{n}"
    body = data(choose((10, 10, 4096, 50000)), n)
    first = attempt(lambda: bucket.put(key, body, via=n))
    (first or insist(lambda via: bucket.put(key, body, via=via), n + 1)).expect(200)
    equal(insist(lambda via: bucket.get(key, via=via), n + 1).expect(200).body, body)
    listing = insist(lambda via: bucket.request("GET", "", {"list-type": 2}, via=via), n + 2).expect(200)
    equal(dict(zip(listing.texts("Key"), listing.texts("ETag"))).get(key), etag_of(body))
    insist(lambda via: bucket.delete(key, via=via), n + 2).expect(204)
    return None if first else key


def test_puts_and_deletes_in_nested_prefixes(bucket):
    unsure = in_threads(bucket, put_read_delete, PAIRS // 5, 0)
    assert any(unsure) or os.listdir(bucket.path) == [], "an empty implicit directory is left"
    unsure += in_threads(bucket, put_read_delete, PAIRS, 12 if LONG else 2)
    if LONG:
        time.sleep(35)  # a removed directory is listed once more after 31 s, and may come back
    equal(set(bucket.listing()) - set(unsure), set())
    equal([path for path, _, _ in os.walk(bucket.path) if ".restored" in path], [])


def test_conditional_writers_have_one_winner(bucket):
    start = threading.Barrier(THREADS)

    def contend(bucket, n):
        key = f"d/e/{n // THREADS}"
        start.wait(300)
        created = attempt(lambda: bucket.put(key, f"created {n}", {"if-none-match": "*"}, via=n))
        start.wait(300)
        seen = insist(lambda via: bucket.get(key, via=via), n)
        start.wait(300)
        condition = {"if-match": seen.headers["ETag"] or "none"}
        replaced = attempt(lambda: bucket.put(key, f"replaced {n}", condition, via=n))
        return [created and created.status, replaced and replaced.status], seen.body

    results = in_threads(bucket, contend, ROUNDS * THREADS, 6 if LONG else 1)
    for first in range(0, len(results), THREADS):
        created, replaced = zip(*(statuses for statuses, _ in results[first:first + THREADS]))
        assert created.count(200) <= 1 and set(created) <= {200, 412, None}, created
        if None in created:
            continue
        winner = first + created.index(200)
        equal({body for _, body in results[first:first + THREADS]}, {b"created %d" % winner})
        assert replaced.count(200) <= 1 and set(replaced) <= {200, 412, None}, replaced
        if None not in replaced:
            final = insist(lambda via, key=f"d/e/{first // THREADS}": bucket.get(key, via=via), 0)
            equal(final.body, b"replaced %d" % (first + replaced.index(200)))


def test_a_node_dies_during_a_completion(bucket):
    old, took = None, 0
    for turn in range(COMPLETIONS + 1):  # the first one is only timed
        new = data(300000, turn)
        upload = wait_for(lambda: attempt_upload(bucket))
        insist(lambda via, upload=upload, new=new: upload.part(1, new, via=via), turn).expect(200)
        if old:
            killer = threading.Timer(took * turn / (COMPLETIONS + 1), kill, (bucket, turn))
            killer.start()
        began = time.monotonic()
        attempt(lambda: upload.complete(via=turn))
        if old:
            uploads = insist(lambda via: bucket.request("GET", "", {"uploads": ""}, via=via), turn + 1).expect(200)
            body = insist(lambda via: bucket.get("d/key", via=via), turn + 1).expect(200).body
            assert body in (old, new)
            assert body == new or upload.id in uploads.texts("UploadId"), "the upload is neither completed nor listed"
        else:
            took = time.monotonic() - began
        insist(lambda via, upload=upload: upload.complete(via=via), turn + 1).expect(200)
        assert insist(lambda via: bucket.get("d/key", via=via), turn + 2).expect(200).body == new
        if old:
            killer.join()
        wait_for(lambda: os.stat(bucket.path + "/d/key").st_nlink == 1)
        old = new


def test_an_abort_races_with_a_completion(bucket):
    took, stored = 0, {}
    for turn in range(ROUNDS + 1):  # the first one is only timed
        key, body = f"key{turn}", data(100000, turn)
        upload = Upload(bucket, key)
        upload.part(1, body).expect(200)
        aborter = threading.Timer(took * turn / ROUNDS, Bucket(bucket.name).request,
                                  ("DELETE", key, {"uploadId": upload.id}), {"via": 1})
        if turn:
            aborter.start()
        began = time.monotonic()
        response = upload.complete()
        if turn:
            aborter.join()
        else:
            took = time.monotonic() - began
        if response.code != "NoSuchUpload":
            response.expect(200)
            stored[key] = body
    for key, body in stored.items():
        assert bucket.get(key, via=2).expect(200).body == body, key
    equal(bucket.request("GET", "", {"uploads": ""}).expect(200).texts("UploadId"), [])


def attempt_upload(bucket):
    try:
        return Upload(bucket, "d/key")
    except (OSError, http.client.HTTPException, AssertionError):
        return None


run(globals())
