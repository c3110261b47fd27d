"""For keys.sh:  key_checks.py WORK.  Three nodes run, and WORK/m is a mount."""

import json
import os
import subprocess
import sys
import time

from s3client import Client, finish

work = sys.argv[1]
NODES = [f"127.0.0.{n}:9000" for n in (2, 3, 4)]
admin = Client(NODES[0])


def key(*words):
    command = ["toystore", "--secret-file", f"{work}/secret", "--node", "127.0.0.2", "--json", "key"]
    return json.loads(subprocess.check_output([*command, *words]))


def clients(*words):
    added = key("add", *words)
    return [Client(node, added["access_key"], added["secret_key"]) for node in NODES]


def object_requests(path, upload_id):
    """Every operation on an object, as (changes it, method, path, query, headers, body)."""
    upload, source = {"uploadId": upload_id}, {"x-amz-copy-source": "photos/2026/own"}
    part = {**upload, "partNumber": "1"}
    for method, query in ("GET", {}), ("HEAD", {}), ("GET", {"tagging": ""}), ("GET", {"acl": ""}), ("GET", upload):
        yield False, method, path, query, {}, ""
    for method, query, headers, body in (
            ("PUT", {}, {}, "x"), ("PUT", {}, source, ""), ("DELETE", {}, {}, ""),
            ("PUT", {"tagging": ""}, {}, "<Tagging><TagSet/></Tagging>"),
            ("DELETE", {"tagging": ""}, {}, ""), ("PUT", {"acl": ""}, {"x-amz-acl": "private"}, ""),
            ("POST", {"uploads": ""}, {}, ""), ("PUT", part, {}, "x"), ("PUT", part, source, ""),
            ("POST", upload, {}, "<CompleteMultipartUpload/>"), ("DELETE", upload, {}, "")):
        yield True, method, path, query, headers, body


def bucket_changes(path):
    yield "DELETE", path
    for name in "acl", "policy", "cors", "tagging":
        yield "PUT", path, {name: ""}, {}, "<a/>"
    for name in "policy", "cors", "tagging":
        yield "DELETE", path, {name: ""}


def start_upload(client, path):
    return client.request("POST", path, {"uploads": ""}).expect(200).texts("UploadId")[0]


def limits_of_keys():
    outside = ["/other/file", "/photos/file", "/photos/2026x/file"]
    for path in outside:
        admin.request("PUT", path, body="hidden").expect(200)
    foreign_upload = start_upload(admin, "/other/file")
    os.symlink("../file", f"{work}/m/photos/2026/link")
    os.symlink("../../other", f"{work}/m/photos/2026/away")

    limited = clients("limited", "--below", "photos/2026")[2]
    limited.request("PUT", "/photos/2026/own", body="own").expect(200)
    own_part = {"uploadId": start_upload(limited, "/photos/2026/own"), "partNumber": "1"}
    for path in outside + ["/absent/file", "/photos/absent"]:
        for _, *request in object_requests(path, foreign_upload):
            limited.request(*request).expect(403)
        for query in {}, own_part:
            limited.request("PUT", "/photos/2026/own", query, {"x-amz-copy-source": path}).expect(403)
    for path in "/photos/2026/../file", "/photos/2026/link", "/photos/2026/away/file":
        assert limited.request("GET", path).status in (400, 404)
        copy = limited.request("PUT", "/photos/2026/copy", headers={"x-amz-copy-source": path})
        assert copy.status in (400, 404)
    limited.request("PUT", "/photos/2026/away/file", body="x").expect(409)
    for method in "GET", "DELETE":
        limited.request(method, "/photos/2026/own", {"uploadId": foreign_upload}).expect(404)

    names = "".join(f"<Object><Key>{name}</Key></Object>" for name in
                    ("file", "/file", "2026/../file", "2026x/file", "2026/", "../other/file"))
    deletion = limited.request("POST", "/photos", {"delete": ""}, body=f"<Delete>{names}</Delete>")
    assert deletion.expect(200).texts("Deleted/Key") == []

    for kind in {}, {"list-type": "2"}, {"versions": ""}, {"uploads": ""}:
        for prefix in "", "2026", "2026x/", "2026/../", "/2026/", "f":
            limited.request("GET", "/photos", {**kind, "prefix": prefix}).expect(403)
        limited.request("GET", "/other", {**kind, "prefix": "2026/"}).expect(403)
        keys = limited.request("GET", "/photos", {**kind, "prefix": "2026/"}).expect(200).texts("Key")
        assert set(keys) - {"2026/"} == {"2026/own"}, keys
        assert limited.request("GET", "/photos", {**kind, "prefix": "2026/away/"}).texts("Key") == []
    assert limited.request("GET", "/").expect(200).texts("Bucket/Name") == ["photos"]
    limited.request("HEAD", "/photos").expect(200)
    limited.request("HEAD", "/other").expect(403)

    whole_bucket, reader = clients("bucket", "--below", "photos")[1], clients("reader", "--read-only")[0]
    whole_bucket.request("GET", "/photos").expect(200)
    for client in limited, whole_bucket, reader:
        for request in *bucket_changes("/photos"), *bucket_changes("/other"), ("PUT", "/created"):
            client.request(*request).expect(403)
    for changes, *request in object_requests("/other/file", foreign_upload):
        reader.request(*request).expect(403 if changes else 200)
    reader.request("POST", "/other", {"delete": ""}, body=f"<Delete>{names}</Delete>").expect(403)
    for path in outside:
        assert admin.request("GET", path).body == b"hidden"


def revocation():
    users = clients("leaving")
    for user in users:
        user.request("GET", "/other/file").expect(200)
    url = users[1].presign("GET", "/other/file")
    target, headers, _ = users[2].sign("PUT", "/other/file")
    upload = users[2].begin("PUT", target, {**headers, "content-length": 2, "expect": "100-continue"})
    assert b" 100 " in upload.sock.recv(100)
    key("rm", "leaving")
    revoked = time.monotonic()
    assert "leaving" not in [one["name"] for one in key("ls")]

    # Only the time at which a request is sent counts, so a slow machine cannot fail this.
    for user in users:
        while True:
            sent = time.monotonic()
            if user.request("GET", "/other/file").code == "InvalidAccessKeyId":
                break
            assert sent - revoked < 5
            time.sleep(0.1)
    Client(NODES[1], anonymous=True).send("GET", url).expect(403, "InvalidAccessKeyId")
    upload.send(b"xx")
    finish(upload).expect(403, "InvalidAccessKeyId")
    assert admin.request("GET", "/other/file").body == b"hidden"


limits_of_keys()
revocation()
