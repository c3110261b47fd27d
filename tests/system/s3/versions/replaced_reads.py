"""The checks of replaced_reads.sh."""

import http.client
import os
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor

from common import MIB, Bucket, Upload, data, equal, etag_of, node, run, toystore, wait_for
from slow import slow_link
from versioned import delete, enable_lock, put, set_versioning

BODY = data(48 * MIB)


def forge(*words):
    script = os.path.join(os.path.dirname(__file__), "../../check/forge.py")
    return subprocess.run([sys.executable, script, "127.0.0.2", *words], capture_output=True, text=True)


def await_reclamation():
    """Returns once the server has freed an unopened object that it has deleted after all earlier changes."""
    plain = Bucket()
    plain.put("unopened", data(MIB, 2), via=1).expect(200)
    key = forge("key", f"{plain.name}/unopened").stdout.strip()
    assert key and forge("gone", key).returncode != 0
    plain.request("DELETE", "unopened", via=1).expect(204)
    wait_for(lambda: forge("gone", key).returncode == 0)


class Download:
    """Has received only the headers."""

    def __init__(self, bucket, key, query=None):
        client = node(1)
        self.connection = client.begin("GET", *client.sign("GET", f"/{bucket.name}/{key}", query)[:2])
        self.response = self.connection.getresponse()
        equal(self.response.status, 200)

    def rest(self):
        try:
            return self.response.read()
        except http.client.IncompleteRead as broken:
            return broken.partial


def test_downloads_continue(bucket):
    locked = Bucket()
    enable_lock(locked)
    bucket.put("null", BODY).expect(200)
    set_versioning(bucket).expect(200)
    for key in "replaced", "marked":
        put(bucket, key, BODY)
    put(locked, "replaced", BODY)
    subprocess.run(["toystore", "--node", "127.0.0.2", "put", f"{bucket.name}/no_md5"], input=BODY, check=True)
    downloads = {key: Download(bucket, key) for key in ("null", "replaced", "marked", "no_md5")}
    downloads["by ID"] = Download(bucket, "null", {"versionId": "null"})
    downloads["locked"] = Download(locked, "replaced")
    for key in "null", "replaced", "no_md5":
        put(bucket, key, data(MIB, 1), via=1)
    put(locked, "replaced", b"new", via=1)
    bucket.delete("marked").expect(204)
    await_reclamation()
    for name, download in downloads.items():
        assert download.rest() == BODY, name


def test_downloads_of_deleted_versions_continue(bucket):
    set_versioning(bucket).expect(200)
    version = put(bucket, "deleted", BODY)
    set_versioning(bucket, "Suspended").expect(200)
    bucket.put("null", BODY).expect(200)
    downloads = {key: Download(bucket, key) for key in ("null", "deleted")}
    bucket.put("null", data(len(BODY), 1), via=1).expect(200)
    delete(bucket, "deleted", version).expect(204)
    await_reclamation()
    for name, download in downloads.items():
        assert download.rest() == BODY, name


def test_copies_continue(bucket):
    """One copy shares the chunks and reads them for its digest. The other must write them anew."""
    coded, source = Bucket(), {"x-amz-copy-source": f"/{bucket.name}/source"}
    toystore("class", coded.name, "coded")
    set_versioning(bucket).expect(200)
    put(bucket, "source", BODY, via=1)
    upload = Upload(bucket, "digested")
    with ThreadPoolExecutor() as pool:
        with slow_link(8) as carried:
            copies = [pool.submit(upload.part, 1, headers=source, via=node(1)),
                      pool.submit(coded.put, "recoded", headers=source, via=node(1))]
            wait_for(lambda: carried() > 4 * MIB)
            put(bucket, "source", b"new", via=1)
            await_reclamation()
            assert not any(copy.done() for copy in copies)
        for copy in copies:
            equal(copy.result().expect(200).texts("ETag"), [etag_of(BODY)])
    upload.complete().expect(200)
    assert bucket.get("digested").body == BODY and coded.get("recoded").body == BODY


run(globals())
