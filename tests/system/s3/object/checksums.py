"""For expectations.sh: stored checksums, GetObjectAttributes, and the parts of copies."""

import hashlib
import os
import zlib

from common import MIB, Upload, data, equal, run, wait_for, write
from s3client import b64

ENABLED = {"x-amz-checksum-mode": "ENABLED"}


def reflected_crc(polynomial, size):
    table = list(range(256))
    for _ in range(8):
        table = [crc >> 1 ^ (polynomial if crc & 1 else 0) for crc in table]

    def digest(body):
        crc = mask = (1 << 8 * size) - 1
        for byte in body:
            crc = crc >> 8 ^ table[(crc ^ byte) & 255]
        return (crc ^ mask).to_bytes(size, "big")
    return digest


DIGESTS = {"crc32": lambda body: zlib.crc32(body).to_bytes(4, "big"),
           "crc32c": reflected_crc(0x82f63b78, 4), "crc64nvme": reflected_crc(0x9a6c9329ac4bc9b5, 8),
           "sha1": lambda body: hashlib.sha1(body).digest(), "sha256": lambda body: hashlib.sha256(body).digest()}


def header(name, body):
    return {f"x-amz-checksum-{name}": b64(DIGESTS[name](body))}


def checksums(response):
    return {name: value for name, value in response.headers.items()
            if name.removeprefix("x-amz-checksum-") in DIGESTS}


def attributes(bucket, key, names, more=None):
    return bucket.get(key, {"x-amz-object-attributes": names, **(more or {})}, {"attributes": ""})


def test_every_algorithm_is_stored(bucket):
    for name in DIGESTS:
        for body in b"", data(1001), data(40001):
            wanted = header(name, body)
            bucket.put("key", body, wanted).expect(200)
            bucket.put("copy", headers={"x-amz-copy-source": f"{bucket.name}/key"}).expect(200)
            for key in "key", "copy":
                assert checksums(bucket.get(key, ENABLED)).items() >= wanted.items(), (name, len(body), key)
            found = attributes(bucket, "key", "Checksum").texts(f"Checksum/Checksum{name.upper()}")
            equal(found, list(wanted.values()))
        equal(checksums(bucket.get("key")), {})
        equal(checksums(bucket.get("key", {**ENABLED, "range": "bytes=0-9"}).expect(206)), {})
    bucket.put("key", headers={"x-amz-copy-source": f"{bucket.name}/copy", "x-amz-checksum-algorithm": "SHA1"})
    equal(checksums(bucket.get("key", ENABLED)), header("sha1", body))
    bucket.put("key", body).expect(200)
    equal(checksums(bucket.get("key", ENABLED)), {})


def test_default_checksums_of_small_objects_need_no_attribute(bucket):
    for name in "crc32", "crc64nvme":
        bucket.put(name, b"small", header(name, b"small")).expect(200)
        wait_for(lambda name=name: os.path.exists(f"{bucket.path}/{name}"))
        equal(os.listxattr(f"{bucket.path}/{name}"), [])


def test_a_checksum_never_describes_other_contents(bucket):
    for size in 100, 40000:
        path, body = f"{bucket.path}/{size}", data(size)
        bucket.put(str(size), body, header("sha256", body)).expect(200)
        wait_for(lambda path=path: os.path.exists(path))
        stored = os.getxattr(path, "user.s3.checksum")
        write(path, body[::-1])
        assert "user.s3.checksum" not in os.listxattr(path)
        os.setxattr(path, "user.s3.checksum", stored)  # as a mount of an older version leaves it
        right = {**header("crc32", body[::-1]), **header("crc64nvme", body[::-1])} if size == 100 else {}
        equal(checksums(bucket.get(str(size), ENABLED)), right)


def test_parts_and_their_copies(bucket):
    parts = [data(5 * MIB), data(1000)]
    for name, kind in ("sha256", "COMPOSITE"), ("crc32", "FULL_OBJECT"):
        upload = Upload(bucket, "key", {"x-amz-checksum-algorithm": name.upper(), "x-amz-checksum-type": kind})
        upload.part(1, parts[0], header(name, parts[0])).expect(200)
        upload.part(7, parts[1]).expect(200)
        whole = (b64(DIGESTS[name](b"".join(map(DIGESTS[name], parts)))) + "-2" if kind == "COMPOSITE"
                 else b64(DIGESTS[name](b"".join(parts))))
        for listing in upload.request("GET"), bucket.get("", query={"uploads": ""}):
            equal(listing.texts("ChecksumAlgorithm") + listing.texts("ChecksumType"), [name.upper(), kind])
        for _ in range(2):
            other = {"x-amz-checksum-type": "FULL_OBJECT" if kind == "COMPOSITE" else "COMPOSITE"}
            upload.complete(headers=other).expect(400, "BadDigest")
            equal(upload.complete().texts(f"Checksum{name.upper()}"), [whole])
        bucket.put("copy", headers={"x-amz-copy-source": f"{bucket.name}/key"}).expect(200)
        for key in "key", "copy":
            response = bucket.request("HEAD", key, None, ENABLED)
            equal((*checksums(response).values(), response.headers["x-amz-checksum-type"]), (whole, kind))
            response = bucket.get(key, ENABLED, {"partNumber": 2}).expect(206)
            equal((response.body, checksums(response)), (parts[1], header(name, parts[1])))
            response = attributes(bucket, key, "ObjectParts, ObjectSize", {"x-amz-part-number-marker": 1})
            equal([response.texts(element) for element in ("PartsCount", "Part/Size", "ObjectSize", "ETag")],
                  [["2"], ["1000"], [str(5 * MIB + 1000)], []])
    attributes(bucket, "key", "Colour").expect(400, "InvalidArgument")
    attributes(bucket, "absent", "ETag").expect(404, "NoSuchKey")


def test_the_completion_chooses_the_type_of_an_upload_without_an_algorithm(bucket):
    for kind in "COMPOSITE", "FULL_OBJECT":
        upload = Upload(bucket, "key")
        upload.part(1, b"x", header("crc32", b"x")).expect(200)
        equal(upload.complete(headers={"x-amz-checksum-type": kind}).expect(200).texts("ChecksumType"), [kind])


def test_old_versions_keep_their_checksums(bucket):
    bucket.set_versioning("Enabled")
    wanted = header("sha1", data(40000))
    old = {"versionId": bucket.put("key", data(40000), wanted).headers["x-amz-version-id"]}
    new = bucket.put("key", b"new").headers["x-amz-version-id"]
    equal(checksums(bucket.get("key", ENABLED, old)), wanted)
    bucket.request("DELETE", "key", {"versionId": new}).expect(204)
    equal(checksums(bucket.get("key", ENABLED)), wanted)


def test_the_copy_of_a_mounts_file_has_one_part(bucket):
    wait_for(lambda: os.path.isdir(bucket.path))
    write(f"{bucket.path}/key", data(40000))
    bucket.put("copy", headers={"x-amz-copy-source": f"{bucket.name}/key"}).expect(200)
    equal(bucket.get("copy", query={"partNumber": 1}).expect(206).body, data(40000))


run(globals())
