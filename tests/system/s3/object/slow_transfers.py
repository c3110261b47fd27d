"""The checks of slow_transfers.sh. OTHER_NODES has the process IDs of the nodes 2 and 3."""

import contextlib
import json
import os
import signal
import time
from concurrent.futures import ThreadPoolExecutor

from common import MIB, Upload, data, equal, node, run, toystore, wait_for
from s3client import Client, finish
from slow import slow_link

DEADLINE_S = 30


def begin_put(client, path, body, sent):
    target, headers, _ = client.sign("PUT", path)
    connection = client.begin("PUT", target, {**headers, "content-length": len(body)})
    connection.send(body[:sent])
    return connection


def post_form(client, bucket, key, body):
    credentials = client.form_credentials()
    conditions = [{name: value} for name, value in {"bucket": bucket.name, "key": key, **credentials}.items()]
    expiration = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(time.time() + 3600))
    policy = json.dumps({"expiration": expiration, "conditions": conditions})
    fields = {"key": key, **client.sign_form(credentials, policy)}
    parts = [(f'name="{name}"', value.encode()) for name, value in fields.items()]
    form = b"".join(f"--edge\r\nContent-Disposition: form-data; {head}\r\n\r\n".encode() + value + b"\r\n"
                    for head, value in [*parts, ('name="file"; filename="f"', body)])
    headers = {"Content-Type": "multipart/form-data; boundary=edge"}
    return node(1, anonymous=True).send("POST", f"/{bucket.name}", headers, form + b"--edge--\r\n")


def new_key(name):
    key = json.loads(toystore("--json", "key", "add", name))
    return {"access_key": key["access_key"], "secret_key": key["secret_key"]}


@contextlib.contextmanager
def no_quorum():
    def send(number):
        for pid in os.environ["OTHER_NODES"].split():
            os.kill(int(pid), number)

    def is_refused():
        response = node(1).request("GET", "/")
        return response.status == 503 and b"access keys" in response.body

    send(signal.SIGSTOP)
    try:
        wait_for(is_refused)
        yield is_refused
    finally:
        send(signal.SIGCONT)
        wait_for(lambda: all(node(number).request("GET", "/").status == 200 for number in (1, 2, 3)))


def test_uploads_share_the_link(bucket):
    """The link needs more than one deadline for the first windows of these uploads."""
    body, count = data(3 * MIB), 16
    upload = Upload(bucket, "1")
    kinds = [lambda key: bucket.put(key, body, via=node(1)).expect(200),
             lambda key: upload.part(int(key), body, via=node(1)).expect(200),
             lambda key: post_form(node(1), bucket, key, body).expect(204),
             lambda key: bucket.put(key, body, via=Client("127.0.0.2:8001", anonymous=True)).expect(201)]
    stalled = begin_put(node(1), f"/{bucket.name}/stalled", body, MIB // 2)
    with slow_link(20) as carried, ThreadPoolExecutor(count) as pool:
        uploads = [pool.submit(kinds[number % len(kinds)], str(number)) for number in range(count)]
        wait_for(lambda: carried() > 12 * MIB)
        before = carried()
        bucket.put("small", b"small").expect(200)
        bucket.head("small", via=0).expect(200)
        equal(bucket.get("small", via=0).body, b"small")
        assert carried() - before < 16 * MIB, "small requests have waited for the uploads"
        stalled.close()
        for one in uploads:
            one.result()
        assert carried() < 2.5 * count * len(body), f"two copies of each chunk took {carried()} bytes"
    upload.complete([1]).expect(200)
    for key in "0123":
        assert bucket.get(key).expect(200).body == body, key


def test_key_revoked_after_the_body(bucket):
    """The chunks need seconds after the node has read the last byte."""
    body, key = data(4 * MIB), new_key("leaving")
    with ThreadPoolExecutor() as pool, slow_link(5) as carried:
        uploads = [pool.submit(bucket.put, "put", body, via=node(1, **key)),
                   pool.submit(post_form, node(1, **key), bucket, "form", body)]
        wait_for(lambda: carried() > MIB // 2)
        toystore("key", "rm", "leaving")
        for one in uploads:
            one.result().expect(403, "InvalidAccessKeyId")
    equal(bucket.listing(), {})


def test_transfers_pause_without_the_keys(bucket):
    body = data(32 * MIB)
    bucket.put("old", body).expect(200)
    download = node(1).begin("GET", *node(1).sign("GET", f"/{bucket.name}/old")[:2]).getresponse()
    upload = begin_put(node(1), f"/{bucket.name}/new", body, 24 * MIB)
    with ThreadPoolExecutor() as pool:
        with no_quorum() as is_refused:
            downloaded, sent = pool.submit(download.read), pool.submit(upload.send, body[24 * MIB:])
            assert is_refused() and is_refused()  # so the transfers' own reads of the keys have failed too
            assert not downloaded.done()
        sent.result()
        assert downloaded.result() == body
    finish(upload).expect(200)
    assert bucket.get("new").body == body


def test_pause_ends_at_the_deadline(bucket):
    target, headers, _ = node(1).sign("PUT", f"/{bucket.name}/key")
    upload = node(1).begin("PUT", target, {**headers, "content-length": 2, "expect": "100-continue"})
    assert b" 100 " in upload.sock.recv(100)
    with no_quorum():
        began = time.monotonic()
        upload.send(b"xx")
        finish(upload).expect(503)
        assert time.monotonic() - began >= DEADLINE_S
    equal(bucket.listing(), {})


run(globals())
