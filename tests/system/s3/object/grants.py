"""For expectations.sh: keys for several buckets, append-only keys, and public objects."""

import json
import os
import subprocess
import uuid

from common import MOUNT, Bucket, Upload, equal, node, run, toystore, wait_for
from s3client import Client, finish

BOUNDARY = "boundary"


def add_key(*options):
    added = json.loads(toystore("--json", "key", "add", uuid.uuid4().hex, *options))
    return added, Client("127.0.0.3:9000", added["access_key"], added["secret_key"])


def with_key(bucket, client):
    view = Bucket(bucket.name)
    view.nodes = [client] * 3
    return view


def post_form(client, bucket, key):
    fields = {**client.form_credentials(), "key": key}
    conditions = [{"bucket": bucket.name}, *({name: value} for name, value in fields.items())]
    policy = json.dumps({"expiration": "2099-01-01T00:00:00Z", "conditions": conditions})
    fields = {**client.sign_form(fields, policy), "file": "form"}
    body = "".join(f'--{BOUNDARY}\r\nContent-Disposition: form-data; name="{name}"\r\n\r\n{value}\r\n'
                   for name, value in fields.items()) + f"--{BOUNDARY}--\r\n"
    headers = {"content-type": f"multipart/form-data; boundary={BOUNDARY}"}
    return node(2, anonymous=True).send("POST", f"/{bucket.name}", headers, body.encode())


def test_several_buckets(bucket):
    second, third = Bucket(), Bucket()
    wait_for(lambda: os.path.isdir(bucket.path))
    added, client = add_key("--below", bucket.path, "--below", f"{second.name}/in/")
    equal(added["directories"], [bucket.name, f"{second.name}/in"])
    equal(client.request("GET", "/").texts("Bucket/Name"), sorted([bucket.name, second.name]))
    bucket.put("a", "a", via=client).expect(200)
    second.put("in/", via=client).expect(200)
    second.put("in/a", headers={"x-amz-copy-source": f"{bucket.name}/a"}, via=client).expect(200)
    second.delete("in/a", via=client).expect(204)
    for other, key in (second, "in"), (second, "inner/a"), (second, "out/"), (third, "in/a"):
        other.put(key, via=client).expect(403)
    second.delete("in/", via=client).expect(403)
    bucket.delete("", via=client).expect(403)
    _, reader = add_key("--read-only", "--below", bucket.name, "--below", second.name)
    bucket.get("a", via=reader).expect(200)
    bucket.put("b", via=reader).expect(403)


def test_append_only(bucket):
    added, client = add_key("--append-only", "--except", f"{bucket.name}/locks")
    assert added["append_only"] and not added["read_only"] and not added["bypass_governance"]
    limited, source = with_key(bucket, client), {"x-amz-copy-source": f"{bucket.name}/source"}

    def upload_in_parts(key):
        upload = Upload(limited, key)
        upload.part(1, b"part").expect(200)
        return upload.complete().status, upload.complete().status

    limited.put("source", "source").expect(200)
    etag = limited.put("kept", "kept").expect(200).headers["ETag"]
    os.symlink("kept", f"{MOUNT}/{bucket.name}/link")
    bucket.put("directory/", headers={"x-amz-meta-a": "b"}).expect(200)
    limited.put("directory/").expect(403)
    for key in "kept", "link":
        limited.put(key, "new").expect(403, "AccessDenied")
        limited.put(key, headers=source).expect(403)
        post_form(client, bucket, key).expect(403)
        equal(upload_in_parts(key), (403, 403))
    limited.put("kept", "new", {"if-match": etag}).expect(403)
    limited.put("kept", "new", {"if-none-match": "*"}).expect(412)
    limited.delete("kept").expect(403)
    equal(limited.delete_all(["kept"]).texts("Error/Code"), ["AccessDenied"])
    limited.request("PUT", "kept", {"tagging": ""}, body="<Tagging><TagSet/></Tagging>").expect(403)
    for name in "acl", "policy", "cors", "tagging":
        limited.request("PUT", "", {name: ""}, body="<a/>").expect(403)
    limited.delete("").expect(403)
    client.request("PUT", "/appended").expect(403)
    equal(limited.get("kept").body, b"kept")
    equal(os.readlink(f"{bucket.path}/link"), "kept")

    limited.put("copy", headers=source).expect(200)
    post_form(client, bucket, "form").expect(204)
    equal(upload_in_parts("parts"), (200, 200))
    for _ in range(2):
        limited.put("locks/1", "lock").expect(200)
    limited.delete("locks/1").expect(204)


def test_append_only_leaves_other_uploads_alone(bucket):
    limited = with_key(bucket, add_key("--append-only", "--except", f"{bucket.name}/locks")[1])
    foreign = Upload(bucket, "foreign")
    foreign.part(1, b"kept").expect(200)
    query = {"uploadId": foreign.id}
    limited.request("PUT", "foreign", {**query, "partNumber": 1}, body=b"new").expect(403, "AccessDenied")
    limited.request("POST", "foreign", query, body="<CompleteMultipartUpload/>").expect(403, "AccessDenied")
    limited.request("DELETE", "foreign", query).expect(403, "AccessDenied")
    foreign.complete().expect(200)
    equal(bucket.get("foreign").body, b"kept")

    limited.request("DELETE", "own", {"uploadId": Upload(limited, "own").id}).expect(204)
    limited.request("DELETE", "locks/1", {"uploadId": Upload(bucket, "locks/1").id}).expect(204)
    bucket.request("DELETE", "left", {"uploadId": Upload(limited, "left").id}).expect(204)


def test_append_only_with_versions(bucket):
    limited = with_key(bucket, add_key("--append-only")[1])
    bucket.put("null", "kept").expect(200)
    bucket.set_versioning("Enabled")
    version = {"versionId": limited.put("key", "kept").expect(200).headers["x-amz-version-id"]}
    for key in "key", "null":
        limited.put(key, "new").expect(403)
        limited.delete(key).expect(403)
    limited.request("DELETE", "key", version).expect(403)
    for name in "retention", "legal-hold":
        limited.request("PUT", "key", {name: ""}, body="<a/>").expect(403)
    for name in "versioning", "object-lock", "lifecycle":
        limited.request("PUT", "", {name: ""}, body="<a/>").expect(403)
    bucket.delete("null").expect(204)
    bucket.set_versioning("Suspended")
    limited.put("null", "new").expect(403)  # it would replace the version below the marker
    equal(bucket.get("null", query={"versionId": "null"}).body, b"kept")


def test_a_key_reads_what_is_public(bucket):
    other = Bucket()
    _, client = add_key("--below", bucket.name)
    policy = {"Statement": [{"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject",
                             "Resource": f"arn:aws:s3:::{other.name}/public/*"}]}
    other.request("PUT", "", {"policy": ""}, body=json.dumps(policy)).expect(204)
    for key, status in ("public/a", 200), ("private", 403):
        other.put(key, "data").expect(200)
        other.get(key, via=client).expect(status)
        bucket.put("copy", headers={"x-amz-copy-source": f"{other.name}/{key}"}, via=client).expect(status)
    other.get("", via=client).expect(403)
    other.get("public/a", query={"tagging": ""}, via=client).expect(403)
    other.put("public/a", via=client).expect(403)


def test_a_copy_stops_when_its_key_is_revoked(bucket):
    added, client = add_key("--below", bucket.name)
    wait_for(lambda: os.path.isdir(bucket.path))
    with open(f"{bucket.path}/holes", "wb") as file:
        file.truncate(5 << 30)  # the digests take far longer than a revocation
    query = {"uploadId": Upload(bucket, "copy").id, "partNumber": 1}
    target, headers, _ = client.sign("PUT", f"/{bucket.name}/copy", query,
                                     {"x-amz-copy-source": f"{bucket.name}/holes"})
    copying = client.begin("PUT", target, headers)
    bucket.head("holes", via=client).expect(200)  # the same node has accepted the key since
    toystore("key", "rm", added["name"])
    equal(finish(copying).code, "InvalidAccessKeyId")
    equal(bucket.get("copy", query={"uploadId": query["uploadId"]}).texts("Part"), [])


def test_contradictions_are_refused(_):
    many = [word for n in range(60) for word in ("--below", f"a-rather-long-name{n}")]
    for options in (["--read-only", "--append-only"], ["--append-only", "--bypass-governance"],
                    ["--except", "a"], ["--below", "a", "--below", "/", "--below", "b"], many, many[:90]):
        command = ["toystore", "--node", "127.0.0.2", "key", "add", "refused", *options]
        equal(subprocess.run(command, capture_output=True, check=False).returncode, 2)
    assert add_key("--bypass-governance")[0]["bypass_governance"]


run(globals())
