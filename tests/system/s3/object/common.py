"""What the tests of objects share. WORK is the test's directory, with the mount at WORK/m."""

import hashlib
import os
import random
import subprocess
import sys
import time
import traceback
import uuid
from xml.sax.saxutils import escape

from s3client import Client

MIB = 1 << 20
MOUNT = os.environ["WORK"] + "/m"


def node(number, **options):
    return Client(f"127.0.0.{number + 1}:9000", **options)


def toystore(*words):
    return subprocess.run(["toystore", "--node", "127.0.0.2", *words], check=True,
                          stdout=subprocess.PIPE).stdout


def data(size, seed=0):
    return random.Random(seed).randbytes(size)


def etag_of(body):
    return f'"{hashlib.md5(body).hexdigest()}"'


def read(path):
    with open(path, "rb") as file:
        return file.read()


def write(path, body):
    with open(path, "wb") as file:
        file.write(body)


def equal(got, wanted):
    assert got == wanted, f"got {got!r:.300}, wanted {wanted!r:.300}"


def wait_for(condition, seconds=60):
    until = time.monotonic() + seconds
    while not (result := condition()):
        assert time.monotonic() < until, "a condition never held"
        time.sleep(0.05)
    return result


class Bucket:
    def __init__(self, name=None):
        self.name = name or "b" + uuid.uuid4().hex[:12]
        self.path = f"{MOUNT}/{self.name}"
        self.nodes = [node(number) for number in (1, 2, 3)]
        if name is None:
            self.nodes[0].request("PUT", f"/{self.name}").expect(200)

    def request(self, method, key, query=None, headers=None, body=b"", via=0):
        client = self.nodes[via % 3] if isinstance(via, int) else via
        return client.request(method, f"/{self.name}/{key}", query, headers, body)

    def put(self, key, body=b"", headers=None, via=0):
        return self.request("PUT", key, None, headers, body, via)

    def get(self, key, headers=None, query=None, via=1):
        return self.request("GET", key, query, headers, via=via)

    def head(self, key, via=2):
        return self.request("HEAD", key, via=via)

    def delete(self, key, headers=None, via=2):
        return self.request("DELETE", key, None, headers, via=via)

    def delete_all(self, keys, via=0):
        objects = "".join(f"<Object><Key>{escape(key)}</Key></Object>" for key in keys)
        return self.request("POST", "", {"delete": ""}, body=f"<Delete>{objects}</Delete>", via=via)

    def set_versioning(self, status):
        body = f"<VersioningConfiguration><Status>{status}</Status></VersioningConfiguration>"
        self.request("PUT", "", {"versioning": ""}, body=body).expect(200)

    def listing(self, prefix="", via=1):
        """Maps each key to its ETag."""
        response = self.request("GET", "", {"list-type": 2, "prefix": prefix}, via=via).expect(200)
        return dict(zip(response.texts("Key"), response.texts("ETag")))


class Upload:
    def __init__(self, bucket, key, headers=None):
        self.bucket, self.key, self.etags = bucket, key, {}
        response = bucket.request("POST", key, {"uploads": ""}, headers).expect(200)
        self.id = response.texts("UploadId")[0]

    def request(self, method, query=None, headers=None, body=b"", via=0):
        query = {"uploadId": self.id, **(query or {})}
        return self.bucket.request(method, self.key, query, headers, body, via)

    def part(self, number, body=b"", headers=None, via=0):
        response = self.request("PUT", {"partNumber": number}, headers, body, via)
        if response.status == 200:
            self.etags[number] = response.headers["ETag"] or response.texts("ETag")[0]
        return response

    def complete(self, numbers=None, headers=None, via=0):
        parts = "".join(f"<Part><PartNumber>{number}</PartNumber><ETag>{self.etags[number]}</ETag></Part>"
                        for number in numbers or sorted(self.etags))
        return self.request("POST", None, headers, f"<CompleteMultipartUpload>{parts}</CompleteMultipartUpload>", via)


def run(tests):
    """Runs the test functions that the command line names, or all, each with a new bucket."""
    failed = 0
    for name, test in list(tests.items()):
        if name.startswith("test_") and name in (sys.argv[1:] or [name]):
            try:
                test(Bucket())
            except Exception:
                print("FAIL:", name, traceback.format_exc(), flush=True)
                failed += 1
    sys.exit(failed > 0)
