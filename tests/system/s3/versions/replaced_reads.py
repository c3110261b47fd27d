"""The checks of replaced_reads.sh."""

import errno
import http.client
import os
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor

from common import MIB, Bucket, Upload, data, equal, etag_of, node, run, toystore, wait_for
from slow import slow_link
from versioned import delete, enable_lock, put, set_versioning

BODY = data(48 * MIB)


def watch_chunks(bucket, key):
    """Returns a function that waits until the chunks that the visible file has now are deleted. It returns False
    if they stay, since no deadline is promised for that."""
    file = wait_for(lambda: os.path.exists(f"{bucket.path}/{key}") and open(f"{bucket.path}/{key}", "rb", 0))

    def wait_until_freed():
        with file:
            for offset in range(len(BODY) - 1, 0, -MIB):  # backwards, so that the mount reads no chunk ahead
                try:
                    os.pread(file.fileno(), 1, offset)
                except OSError as error:
                    assert error.errno == errno.ESTALE, error
                    return True
                time.sleep(1)
        return False

    return wait_until_freed


class Download:
    """Has received only the headers."""

    def __init__(self, bucket, key, query=None):
        client = node(1)
        self.connection = client.begin("GET", *client.sign("GET", f"/{bucket.name}/{key}", query)[:2])
        self.response = self.connection.getresponse()
        equal(self.response.status, 200)
        self.wait_until_freed = watch_chunks(bucket, key)

    def rest(self):
        self.was_freed = self.wait_until_freed()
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
    for name, download in downloads.items():
        assert download.rest() == BODY, name
    assert any(download.was_freed for download in downloads.values())


def test_downloads_of_lost_contents_break_off(bucket):
    set_versioning(bucket).expect(200)
    version = put(bucket, "deleted", BODY)
    set_versioning(bucket, "Suspended").expect(200)
    bucket.put("null", BODY).expect(200)
    downloads = {key: Download(bucket, key) for key in ("null", "deleted")}
    bucket.put("null", data(len(BODY), 1), via=1).expect(200)
    delete(bucket, "deleted", version).expect(204)
    for name, download in downloads.items():
        received = download.rest()
        assert BODY.startswith(received) and (len(received) < len(BODY)) == download.was_freed, name
    assert any(download.was_freed for download in downloads.values())


def test_copies_continue(bucket):
    """One copy shares the chunks and reads them for its digest. The other must write them anew."""
    coded, source = Bucket(), {"x-amz-copy-source": f"/{bucket.name}/source"}
    toystore("class", coded.name, "coded")
    set_versioning(bucket).expect(200)
    put(bucket, "source", BODY, via=1)
    upload, wait_until_freed = Upload(bucket, "digested"), watch_chunks(bucket, "source")
    with ThreadPoolExecutor() as pool:
        with slow_link(8) as carried:
            copies = [pool.submit(upload.part, 1, headers=source, via=node(1)),
                      pool.submit(coded.put, "recoded", headers=source, via=node(1))]
            wait_for(lambda: carried() > 4 * MIB)
            put(bucket, "source", b"new", via=1)
            assert not wait_until_freed() or not any(copy.done() for copy in copies)
        for copy in copies:
            equal(copy.result().expect(200).texts("ETag"), [etag_of(BODY)])
    upload.complete().expect(200)
    assert bucket.get("digested").body == BODY and coded.get("recoded").body == BODY


run(globals())
