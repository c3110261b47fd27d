"""features_wait.py NEW NODE OTHER OLD_CLI STEP: a step of features_wait.sh.

NEW is a node of the new cluster. NODE and OTHER are the nodes that are upgraded, in this order, and `old` is their
mount.
"""
import os
import sys
import zlib

from buckets import LARGE, Bucket, equal, make_history
from s3client import b64
from sites import Site, far, near, says

other, old_cli = Site(sys.argv[3]), Site(sys.argv[3])
old_cli.command[0] = sys.argv[4]
VERSIONING = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"
GRANTS = [["--append-only"], ["--bypass-governance"], ["--below", "plain", "--below", "source"]]
OLDER_RECEIVER = "or a member of its cluster runs an older version"


def etag(site: Site, path: str) -> str:
    return str(site.s3("HEAD", path).expect(200).headers["ETag"])


def put_with_checksum(key: str) -> str | None:
    """Returns the checksum that the object has afterwards."""
    body = os.urandom(LARGE)
    far.s3("PUT", key, None, {"x-amz-checksum-crc32": b64(zlib.crc32(body).to_bytes(4, "big"))}, body).expect(200)
    return far.s3("HEAD", key, None, {"x-amz-checksum-mode": "ENABLED"}).expect(200).headers["x-amz-checksum-crc32"]


def upload_across(first: Site, second: Site) -> None:
    query = {"uploadId": first.s3("POST", "/plain/parts", {"uploads": ""}).expect(200).texts("UploadId")[0]}
    part = second.s3("PUT", "/plain/parts", {**query, "partNumber": 1}, None, b"part").expect(200).headers["ETag"]
    second.s3("POST", "/plain/parts", query, None, "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber>"
              f"<ETag>{part}</ETag></Part></CompleteMultipartUpload>").expect(200)
    assert first.s3("GET", "/plain/parts").expect(200).body == b"part"


def features_are_refused() -> None:
    says(far.s3("PUT", "/plain", {"versioning": ""}, None, VERSIONING).expect(503).body.decode(), "is too old")
    far.s3("PUT", "/locked", None, {"x-amz-bucket-object-lock-enabled": "true"}).expect(503)
    far.s3("HEAD", "/locked").expect(404)
    for options in GRANTS:
        says(far.run("key", "add", "limited", *options, status=3), "a member runs an older version")
    assert put_with_checksum("/plain/summed") is None


def files_arrive_without_versions() -> None:
    make_history(near, "source")
    near.run("backup", "versions.tar", "source")
    says(far.run("restore", "versions.tar", "restored", status=1), "restored: the settings and versions", "upgrade")
    says(old_cli.run("restore", "versions.tar", "by-old", status=1), "restore-with-toystore-0.3.0-or-later")
    says(near.mirror("source", far, "mirrored", status=1), OLDER_RECEIVER)
    says(near.mirror("source", old_cli, "to-old", status=1), OLDER_RECEIVER)
    current = near.s3("GET", "/source/a").expect(200).body
    for name in "restored", "by-old", "mirrored", "to-old":
        assert other.s3("GET", f"/{name}/a").expect(200).body == current, name


def mixed() -> None:
    far.s3("PUT", "/plain").expect(200)
    features_are_refused()
    upload_across(far, other)
    upload_across(other, far)
    files_arrive_without_versions()
    near.run("put", "files/large", "x" * 100000)
    near.run("backup", "files.tar", "files")
    old_cli.run("restore", "files.tar", "files-by-old")
    far.run("restore", "files.tar", "files")
    assert etag(far, "/files/large") == etag(other, "/files/large")


def old_mount() -> None:
    """It changes a restored file, and keeps its size and mtime."""
    features_are_refused()
    before = os.stat("old/files/large")
    with open("old/files/large", "r+b") as file:
        file.write(b"changed")
    os.utime("old/files/large", ns=(before.st_atime_ns, before.st_mtime_ns))


def rolled_back() -> None:
    assert far.s3("GET", "/files/large").expect(200).body.startswith(b"changed")
    old_cli.run("check")


def upgraded() -> None:
    assert etag(far, "/files/large") != etag(near, "/files/large")
    far.s3("PUT", "/plain", {"versioning": ""}, None, VERSIONING).expect(200)
    for number, options in enumerate(GRANTS):
        far.run("key", "add", f"limited-{number}", *options)
    assert put_with_checksum("/plain/summed") is not None
    far.run("restore", "versions.tar", "restored")
    near.mirror("source", far, "mirrored")
    near.mirror("source", far, "to-old")
    for name in "restored", "mirrored", "to-old":
        equal(Bucket(far, name), Bucket(near, "source"))
    far.run("check")


{step.__name__: step for step in (mixed, old_mount, rolled_back, upgraded)}[sys.argv[5]]()
