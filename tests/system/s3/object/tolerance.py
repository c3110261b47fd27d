"""For expectations.sh: what asks for nothing is ignored, and what asks for a missing feature is refused."""

import hashlib
import urllib.parse
import zlib

from common import Bucket, Upload, equal, node, run
from s3client import b64

IDLE = {"v": "3", "utm_source": "mail", "1700000000": "", "metadata": "true", "x-id": "Any"}
IDLE_HEADERS = {"x-amz-request-payer": "requester", "x-amz-invented": "1", "x-amz-checksum-mode": "ENABLED",
                "x-amz-server-side-encryption": "", "x-amz-object-lock-legal-hold": "",
                "x-amz-metadata-directive": "REPLACE", "x-amz-storage-class": "STANDARD"}
anonymous = node(1, anonymous=True)


def test_idle_input_is_ignored(bucket):
    bucket.request("PUT", "key", IDLE, IDLE_HEADERS, "data").expect(200)
    for method in "GET", "HEAD":
        bucket.request(method, "key", IDLE, {**IDLE_HEADERS, "x-amz-acl": "public-read"}).expect(200)
    listing = bucket.request("GET", "", {**IDLE, "list-type": 2}, {"if-none-match": '"x"'})
    equal(listing.expect(200).texts("Key"), ["key"])
    upload = Upload(bucket, "parts", IDLE_HEADERS)
    repeated = {"x-amz-acl": "private", "x-amz-meta-a": "b", "x-amz-tagging": "a=b", **IDLE_HEADERS}
    upload.part(1, b"part", repeated).expect(200)
    upload.complete(headers=repeated).expect(200)
    equal(bucket.head("parts").headers["x-amz-meta-a"], None)
    for key in "key", "parts", "":
        bucket.request("DELETE", key, IDLE, IDLE_HEADERS).expect(204)


def test_public_links_take_any_query(bucket):
    bucket.request("PUT", "", {"acl": ""}, {"x-amz-acl": "public-read"}).expect(200)
    bucket.put("a.png", "image").expect(200)
    for query in "v=3", "1700000000", "reload", "tag=a&tag=b", "location=paris&session=1":
        equal(anonymous.send("GET", f"/{bucket.name}/a.png?{query}").expect(200).body, b"image")
    anonymous.send("GET", f"/{bucket.name}?prefix=a&prefix=b").expect(400, "InvalidArgument")
    anonymous.send("GET", f"/{bucket.name}/a.png?torrent").expect(501)


def test_no_request_becomes_another(bucket):
    for name in "encryption", "website", "metadataTable", "abac", "Policy", "notInventedYet":
        for method in "PUT", "DELETE":
            bucket.request(method, "", {name: ""}).expect(501)
    bucket.request("DELETE", "", {"analytics": "1", "id": "x"}).expect(501)
    bucket.put("key", "kept").expect(200)
    for query in ({"renameObject": ""}, {"encryption": ""}, {"partNumber": 1}, {"cors": ""},
                  {"acl": "", "tagging": ""}, {"notInventedYet": ""}):
        for method in "PUT", "DELETE":
            bucket.request(method, "key", query).expect(501)
    for name in "if-unmodified-since", "x-amz-if-match-initiated-time":
        for method in "PUT", "DELETE":
            bucket.request(method, "key", None, {name: "Thu, 01 Jan 1970 00:00:00 GMT"}).expect(501)
    bucket.put("other", "other").expect(200)
    source = {"x-amz-copy-source": f"{bucket.name}/other", "x-amz-copy-source-range": "bytes=0-1"}
    bucket.put("key", headers=source).expect(501)
    # Signature Version 2 signs only subresources, so it must know all of them.
    target = bucket.nodes[0].presign_v2("PUT", f"/{bucket.name}/key")
    for name in "retention", "legal-hold":
        anonymous.send("PUT", f"{target}&{name}", body=b"<a/>").expect(403, "SignatureDoesNotMatch")
    equal(bucket.get("key").body, b"kept")


def test_presigned_checksum_of_an_empty_body(bucket):
    def put(query):
        return anonymous.send("PUT", bucket.nodes[0].presign("PUT", f"/{bucket.name}/key", query), body=b"hello")

    placeholder = {"x-amz-checksum-crc32": "AAAAAA==", "x-amz-sdk-checksum-algorithm": "CRC32"}
    put(placeholder).expect(200)
    put({"x-amz-checksum-sha256": b64(hashlib.sha256().digest())}).expect(200)
    put({**placeholder, "uploadId": Upload(bucket, "key").id, "partNumber": 1}).expect(200)
    put({**placeholder, "x-amz-checksum-crc32": b64(zlib.crc32(b"hello").to_bytes(4, "big"))}).expect(200)
    put({**placeholder, "x-amz-checksum-crc32": "AAAAAQ=="}).expect(400, "BadDigest")
    bucket.put("key", "hello", placeholder).expect(400, "BadDigest")


def test_minio_listing_has_metadata_and_tags(bucket):
    bucket.put("a.txt", "", {"x-amz-meta-my-camera": "<x>", "x-amz-meta-a!": "b", "x-amz-tagging": "k=v%26"})
    query = {"list-type": 2, "metadata": "true"}
    listing = bucket.get("", query=query).expect(200)
    equal({element.tag: element.text for element in listing.xml.find("Contents/UserMetadata")},
          {"X-Amz-Meta-My-Camera": "<x>", "content-type": bucket.head("a.txt").headers["Content-Type"]})
    equal(listing.texts("UserTags"), ["k=v%26"])
    bucket.request("PUT", "", {"acl": ""}, {"x-amz-acl": "public-read"}).expect(200)
    equal(bucket.get("", query=query, via=anonymous).expect(200).texts("UserTags"), [])
    for client, tags in (1, "k=v%26"), (anonymous, None):
        response = bucket.get("a.txt", {"x-amz-tagging-directive": "ACCESS"}, via=client).expect(200)
        equal(response.headers["x-amz-tagging"], tags)


def test_health_routes(bucket):
    for check in "live", "ready", "cluster", "cluster/read":
        for method in "GET", "HEAD":
            anonymous.request(method, f"/minio/health/{check}").expect(200)
    anonymous.request("GET", "/minio/health/cluster", {"maintenance": "true"}).expect(501)
    bucket.nodes[0].request("PUT", "/minio").expect(200)
    Bucket("minio").put("health/live", "an object").expect(200)
    equal(Bucket("minio").get("health/live").body, b"an object")
    equal(anonymous.request("GET", "/minio/health/live").body, b"")


def test_longest_lists_are_read(bucket):
    upload = Upload(bucket, "key")
    checksums = f"<ChecksumSHA256>{b64(bytes(32))}</ChecksumSHA256>" + "".join(
        f"<Checksum{name}/>" for name in ("CRC32", "CRC32C", "CRC64NVME", "SHA1"))
    parts = "".join(f"\n  <Part><PartNumber>{number}</PartNumber><ETag>&quot;{'0' * 32}&quot;</ETag>{checksums}</Part>"
                    for number in range(1, 10001))
    body = f"<CompleteMultipartUpload>{parts}</CompleteMultipartUpload>"
    upload.request("POST", body=body).expect(400, "InvalidPart")
    keys = ["/".join(["&" * 250] * 4) + f"/{number:020}" for number in range(1000)]
    equal(bucket.delete_all(keys).expect(200).texts("Deleted/Key"), keys)


def test_java_gets_its_prefix_back(bucket):
    for prefix in "c++/", "time=10%3A00/", "a b/", "\x01":
        response = bucket.get("", query={"prefix": prefix, "encoding-type": "url"})
        equal(urllib.parse.unquote_plus(response.xml.findtext("Prefix")), prefix)


def test_not_modified_has_no_other_length(bucket):
    for size in 5, 100000:
        etag = bucket.put("key", bytes(size)).headers["ETag"]
        response = bucket.get("key", {"if-none-match": etag}).expect(304)
        assert response.headers["Content-Length"] in (None, str(size))
        equal(bucket.get("key").body, bytes(size))  # on the same connection


run(globals())
