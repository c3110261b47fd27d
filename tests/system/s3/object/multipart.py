"""Multipart uploads through three nodes."""

import hashlib
import io
import os
import tarfile
import zlib
from concurrent.futures import ThreadPoolExecutor

from common import MIB, Bucket, Upload, data, equal, node, read, run, toystore, write
from s3client import b64, finish


def uploads(bucket, **query):
    return bucket.request("GET", "", {"uploads": "", **query}, via=1).expect(200)


def test_parts_through_all_nodes(bucket):
    bodies = {1: data(5 * MIB, 1), 2: data(5 * MIB + 12345, 2), 7: b"not listed", 10000: data(777, 3)}
    whole = bodies[1] + bodies[2] + bodies[10000]
    write(bucket.path + "/key", b"old")
    os.chmod(bucket.path + "/key", 0o604)
    os.link(bucket.path + "/key", bucket.path + "/link")
    upload = Upload(bucket, "key", {"x-amz-meta-k": "v", "content-type": "a/b", "x-amz-tagging": "t=1"})
    upload.part(10000, data(MIB)).expect(200)  # replaced by a shorter one
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(lambda n: upload.part(n, bodies[n], via=node(n % 3 + 1)).expect(200), bodies))
    page = upload.request("GET", {"max-parts": 2, "part-number-marker": 1}, via=2).expect(200)
    equal([page.texts(name) for name in ("PartNumber", "Size", "IsTruncated")], [["2", "7"], [str(len(bodies[2])), "10"], ["true"]])
    equal(bucket.get("key").body, b"old")
    equal(sorted(os.listdir(bucket.path)), ["key", "link"])

    upload.complete([2, 1]).expect(400, "InvalidPartOrder")
    upload.complete([7, 10000]).expect(400, "EntityTooSmall")
    upload.etags[3] = upload.etags[1]
    upload.complete([1, 3]).expect(400, "InvalidPart")
    upload.complete([1, 2], {"if-none-match": "*"}).expect(412)
    digests = b"".join(hashlib.md5(bodies[n]).digest() for n in (1, 2, 10000))
    etag = f'"{hashlib.md5(digests).hexdigest()}-3"'
    with ThreadPoolExecutor(3) as pool:
        for response in pool.map(lambda n: upload.complete([1, 2, 10000], via=node(n)), (1, 2, 3)):
            equal(response.expect(200).texts("ETag"), [etag])
    equal(upload.complete([1, 2, 10000], {"if-none-match": "*"}).expect(200).texts("ETag"), [etag])
    upload.complete([1, 2]).expect(404, "NoSuchUpload")

    response, status = bucket.get("key").expect(200), os.stat(bucket.path + "/key")
    assert response.body == whole and read(bucket.path + "/key") == whole
    equal([response.headers[name] for name in ("ETag", "x-amz-meta-k", "Content-Type", "x-amz-tagging-count")], [etag, "v", "a/b", "1"])
    equal((status.st_mode & 0o777, status.st_nlink, read(bucket.path + "/link")), (0o604, 1, b"old"))
    equal((bucket.listing()["key"], uploads(bucket).texts("Key")), (etag, []))
    response = bucket.get("key", query={"partNumber": 3}).expect(206)
    equal((response.body, response.headers["x-amz-mp-parts-count"]), (bodies[10000], "3"))

    copy = Upload(bucket, "d/copy")
    source = {"x-amz-copy-source": bucket.name + "/key"}
    copy.part(1, headers={**source, "x-amz-copy-source-range": f"bytes=0-{len(whole)}"}).expect(416)
    copy.part(1, headers={**source, "x-amz-copy-source-range": "bytes=5000000-5999999"}).expect(200)
    copy.complete().expect(200)
    assert bucket.get("d/copy").body == whole[5000000:6000000]


def test_a_late_part_changes_nothing(bucket):
    for end in ("complete", "abort"):
        upload, client = Upload(bucket, end), node(2)
        upload.part(1, b"first").expect(200)
        query = {"uploadId": upload.id, "partNumber": 1}
        target, headers, _ = client.sign("PUT", f"/{bucket.name}/{end}", query, {"content-length": MIB, "expect": "100-continue"})
        late = client.begin("PUT", target, headers)
        assert b"100" in late.sock.recv(100)  # the upload has been opened
        (upload.complete() if end == "complete" else upload.request("DELETE")).expect(200 if end == "complete" else 204)
        late.send(data(MIB))
        finish(late).expect(404, "NoSuchUpload")
        upload.request("DELETE").expect(404, "NoSuchUpload")
    equal((bucket.get("complete").body, list(bucket.listing())), (b"first", ["complete"]))


def test_checksums_are_verified(bucket):
    body = data(1000)
    crc = b64(zlib.crc32(body).to_bytes(4, "big"))
    upload = Upload(bucket, "key", {"x-amz-checksum-algorithm": "CRC32", "x-amz-checksum-type": "FULL_OBJECT"})
    equal(upload.part(1, body).expect(200).headers["x-amz-checksum-crc32"], crc)
    upload.complete(headers={"x-amz-checksum-crc32": "AAAAAA=="}).expect(400, "BadDigest")
    upload.complete(headers={"x-amz-mp-object-size": 999}).expect(400)
    equal(upload.complete(headers={"x-amz-checksum-crc32": crc}).expect(200).texts("ChecksumCRC32"), [crc])


def test_long_upload_through_all_nodes(bucket):
    """Nodes keep such an upload open, and must notice each other's parts, also replaced ones."""
    upload = Upload(bucket, "key")
    bodies = {number: data(5 * MIB, number) for number in (70, 200)} | {330: data(50000)}
    for number in range(64, 330):
        upload.part(number, bodies.get(number) or data(40000, number), via=number // 2).expect(200)
        if number % 8 == 1:
            upload.part(330, data(50000, number), via=number).expect(200)
    upload.part(330, bodies[330]).expect(200)
    upload.part(330, b"wrong", {"content-md5": "A" * 22 + "=="}).expect(400)
    upload.part(331, b"x").expect(200)
    equal(len(upload.request("GET").texts("Part")), 268)
    upload.complete(sorted(bodies), via=1).expect(200)
    upload.part(331, b"x").expect(404, "NoSuchUpload")
    assert bucket.get("key", via=0).body == b"".join(bodies.values())


def test_uploads_are_listed_only_by_s3(bucket):
    keys = ["a", "b", "b", "c/1", "c/2", "d<&"]
    started = [Upload(bucket, key) for key in keys]
    Upload(Bucket(), "other bucket")
    started[0].part(1, b"unfinished" * 5000).expect(200)
    listed, marker = [], {}
    while True:
        page = uploads(bucket, **{"max-uploads": 2}, **marker)
        listed += zip(page.texts("Upload/Key"), page.texts("Upload/UploadId"))
        marker = {"key-marker": page.texts("NextKeyMarker")[0], "upload-id-marker": page.texts("NextUploadIdMarker")[0]}
        if page.texts("IsTruncated") == ["false"]:
            break
    equal(listed, [(upload.key, upload.id) for upload in started])
    equal(uploads(bucket, delimiter="/").texts("CommonPrefixes/Prefix"), ["c/"])
    equal(uploads(bucket, prefix="c/").texts("Upload/Key"), ["c/1", "c/2"])
    equal((os.listdir(bucket.path), bucket.listing()), ([], {}))
    archive = toystore("backup", "-")
    assert bucket.name in tarfile.open(fileobj=io.BytesIO(archive)).getnames()
    assert b"unfinished" not in archive and started[0].id.encode() not in archive


run(globals())
