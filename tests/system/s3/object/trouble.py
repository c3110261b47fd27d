"""The steps of trouble.sh."""

import os
import sys
import time

from common import MIB, Bucket, Upload, data, equal, etag_of, wait_for, write

WORK = os.environ["WORK"]
BODIES = {"plain": b"plain", "a/b/small": b"small", "a/large": data(MIB), "a/parts": data(MIB, 1)}
bucket = Bucket("trouble")


def older_member():
    """It would drop extended attributes, so whatever needs one is refused."""
    bucket.request("PUT", "", via=1).expect(200)
    bucket.put("plain", BODIES["plain"], via=1).expect(200)
    for response in (bucket.put("plain", b"x", {"x-amz-meta-k": "v"}, via=1),
                     bucket.put("plain", data(MIB), via=1),
                     bucket.put("a/small", b"x", via=1),
                     bucket.request("POST", "key", {"uploads": ""}, via=1),
                     bucket.request("PUT", "", {"lifecycle": ""}, via=1, body=(
                         "<LifecycleConfiguration><Rule><Status>Enabled</Status><Expiration>"
                         "<Days>1</Days></Expiration></Rule></LifecycleConfiguration>"))):
        assert "upgrade" in response.expect(503).texts("Message")[0]
    equal(bucket.listing(via=2), {"plain": etag_of(BODIES["plain"])})


def upgraded():
    wait_for(lambda: bucket.put("deleted", b"x").status == 200)
    for key in ("a/b/small", "a/large"):
        bucket.put(key, BODIES[key], via=1).expect(200)
    upload = Upload(bucket, "a/parts")
    upload.part(1, BODIES["a/parts"]).expect(200)
    upload.complete(via=2).expect(200)
    bucket.delete("deleted").expect(204)
    upload = Upload(bucket, "later")
    upload.part(1, data(MIB, 2)).expect(200)
    write(WORK + "/upload", f"{upload.id} {upload.etags[1]}".encode())


def all_is_kept():
    def serves(via):
        try:
            return bucket.get("plain", via=via).status == 200
        except OSError:
            return False

    wait_for(lambda: all(serves(via) for via in range(3)))
    equal(sorted(bucket.listing()), sorted(BODIES))
    for key, body in BODIES.items():
        assert bucket.get(key).expect(200).body == body, key
    upload = Upload(bucket, "later")
    upload.request("DELETE").expect(204)
    with open(WORK + "/upload") as file:
        upload.id, upload.etags[1] = file.read().split()
    upload.complete().expect(200)
    assert bucket.get("later").body == data(MIB, 2)


def eight_days_later():
    Upload(bucket, "idle").part(1, b"x").expect(200)
    for days, keys in ((6, ["idle"]), (8, [])):
        ahead = days * 86400
        write(WORK + "/next_clock", b"%d" % ahead)
        os.rename(WORK + "/next_clock", WORK + "/clock")
        wait_for(lambda: (page := bucket.nodes[0].request("GET", "/trouble", {"uploads": ""}, when=time.time() + ahead)).status == 200
                 and page.texts("Key") == keys)
    write(WORK + "/next_clock", b"0")
    os.rename(WORK + "/next_clock", WORK + "/clock")
    wait_for(lambda: bucket.get("plain", via=0).status == 200)
    equal(bucket.request("GET", "", {"uploads": ""}).expect(200).texts("Key"), [])


def no_quorum():
    bucket.put("new", b"x").expect(503)


def full_disk():
    wait_for(lambda: bucket.request("PUT", "").status == 200)
    bucket.put("key", b"old").expect(200)
    bucket.put("d/spare", data(MIB)).expect(200)
    upload = Upload(bucket, "key")
    upload.part(1, data(MIB, 1)).expect(200)
    filler = os.open(WORK + "/d1/filler", os.O_CREAT | os.O_WRONLY)
    disk = os.fstatvfs(filler)
    os.posix_fallocate(filler, 0, disk.f_bavail * disk.f_frsize - 6 * MIB)
    wait_for(lambda: bucket.put("probe", data(MIB)).status == 507)
    bucket.put("key", data(8 * MIB)).expect(507, "InsufficientStorage")
    upload.part(1, data(8 * MIB)).expect(507, "InsufficientStorage")
    equal(bucket.get("key", via=0).body, b"old")
    bucket.delete("d/spare", via=0).expect(204)
    os.ftruncate(filler, 0)
    wait_for(lambda: upload.complete().status == 200)
    assert bucket.get("key", via=0).body == data(MIB, 1)


globals()[sys.argv[1]]()
