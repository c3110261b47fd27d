"""For expectations.sh: what a mount does to files and directories changes objects only where it must."""

import json
import os

from common import MIB, Bucket, Upload, data, equal, run, toystore, wait_for, write
from s3client import finish

TAGS = "<Tagging><TagSet><Tag><Key>k</Key><Value>v</Value></Tag></TagSet></Tagging>"


def mounted(bucket):
    wait_for(lambda: os.path.isdir(bucket.path))
    return bucket.path


def test_the_etag_follows_only_the_contents(bucket):
    path = f"{mounted(bucket)}/key"
    write(path, data(MIB))
    etag = bucket.head("key").headers["ETag"]

    def rewrite():
        toystore("class", bucket.name, "--compress", "on")
        toystore("class", bucket.name, "--rewrite")

    for change in (lambda: os.chmod(path, 0o600), rewrite,
                   lambda: bucket.request("PUT", "key", {"tagging": ""}, body=TAGS).expect(200),
                   lambda: os.link(path, path + "2")):
        change()
        bucket.get("key", {"if-match": etag, "range": "bytes=0-0"}).expect(206)
        equal(bucket.listing()["key"], etag)


def test_an_upload_does_not_follow_its_bucket(bucket):
    target, headers, _ = bucket.nodes[0].sign("PUT", f"/{bucket.name}/key")
    upload = bucket.nodes[0].begin("PUT", target, {**headers, "content-length": 2, "expect": "100-continue"})
    assert b" 100 " in upload.sock.recv(100)
    os.rename(mounted(bucket), bucket.path + "-moved")
    os.mkdir(bucket.path)
    upload.send(b"xx")
    finish(upload).expect(404, "NoSuchBucket")
    equal(os.listdir(bucket.path + "-moved"), [])


def test_a_mirrors_staging_directory_holds_no_objects(bucket):
    staging = ".toystore-mirror-3ab5faa7"
    for parent in "", "below/":
        os.makedirs(f"{mounted(bucket)}/{parent}{staging}")
        write(f"{bucket.path}/{parent}{staging}/4", b"arriving")
        bucket.get(f"{parent}{staging}/4").expect(403)
        bucket.put(f"{parent}{staging}/5").expect(403)
        equal(bucket.listing(f"{parent}{staging}/"), {})
    bucket.put(".toystore-mirror-notes").expect(200)
    equal(list(bucket.listing()), [".toystore-mirror-notes", "below/"])
    equal(bucket.get("", query={"delimiter": "/"}).texts("CommonPrefixes/Prefix"), ["below/"])


def test_unfinished_uploads_count_against_quotas(bucket):
    def used(directory):
        return json.loads(toystore("--json", "du", directory))["bytes"] // MIB

    bucket.put("in/").expect(200)
    for directory in bucket.name, f"{bucket.name}/in":
        toystore("quota", directory, "5M" if directory == bucket.name else "3M")
    wait_for(lambda: bucket.put("in/large", data(4 * MIB)).code == "QuotaExceeded")
    bucket.delete("in/large").expect(204)
    inner, outer = Upload(bucket, "in/a"), Upload(bucket, "a")
    wait_for(lambda: inner.part(1, data(2 * MIB)).status == 200)
    Upload(bucket, "in/b").part(1, data(2 * MIB)).expect(403, "QuotaExceeded")
    wait_for(lambda: outer.part(1, data(2 * MIB)).status == 200)
    Upload(bucket, "b").part(1, data(2 * MIB)).expect(403, "QuotaExceeded")
    equal((used(bucket.name), used(f"{bucket.name}/in")), (4, 2))
    equal(bucket.get("", query={"uploads": ""}).texts("Key"), ["a", "b", "in/a", "in/b"])

    os.rename(f"{mounted(bucket)}/in", f"{bucket.path}/moved")  # the quota and its annex move too
    inner.complete(via=1).expect(200)
    outer.request("DELETE").expect(204)
    equal(used(bucket.name), 2)
    wait_for(lambda: bucket.put("c", data(2 * MIB)).status == 200)


def wait_until_refused(bucket, size):
    """Waits until the quota has counted so much that `size` more bytes do not fit."""
    def is_refused():
        probe = Upload(bucket, "probe") if size else None
        response = probe.part(1, data(size)) if probe else bucket.put("probe", b"x")
        (probe.request("DELETE") if probe else bucket.delete("probe")).expect(204)
        return response.code == "QuotaExceeded"

    wait_for(is_refused)


def test_uploads_use_the_space_of_the_objects_that_they_replace(bucket):
    grown = data(3 * MIB + MIB // 2, 1)
    for key in "ab":
        bucket.put(key, data(3 * MIB)).expect(200)
    toystore("quota", bucket.name, "8M")
    wait_until_refused(bucket, 3 * MIB)
    uploads = []
    for key in "ab":  # the second begins above the quota
        uploads.append(Upload(bucket, key))
        uploads[-1].part(1, grown).expect(200)
        wait_until_refused(bucket, 0)
    wait_until_refused(bucket, 2 * MIB)
    rival = Upload(bucket, "a")
    rival.part(1, data(3 * MIB)).expect(403, "QuotaExceeded")  # the space of a is taken
    rival.request("DELETE").expect(204)
    for upload in uploads:
        wait_for(lambda upload=upload: upload.complete().status == 200)
        equal(bucket.get(upload.key).body, grown)


def test_objects_never_use_the_space_that_an_upload_would_free(bucket):
    bucket.put("a", data(3 * MIB)).expect(200)
    toystore("quota", bucket.name, "5M")
    wait_until_refused(bucket, 3 * MIB)
    Upload(bucket, "a")
    new = Upload(bucket, "new")
    new.part(1, data(3 * MIB)).expect(200)
    wait_until_refused(bucket, 0)
    new.complete().expect(403, "QuotaExceeded")


def test_an_upload_replaces_an_object_at_the_limit_of_files(bucket):
    bucket.put("a", b"old").expect(200)
    toystore("quota", bucket.name, "1G", "1")
    wait_until_refused(bucket, 0)
    upload = Upload(bucket, "a")
    upload.part(1, b"new").expect(200)
    upload.complete().expect(200)


def test_what_an_upload_does_not_free_gives_it_no_space(bucket):
    versioned = Bucket()
    versioned.set_versioning("Enabled")
    for each in bucket, versioned:
        each.put("a", data(3 * MIB)).expect(200)
    os.link(f"{mounted(bucket)}/a", f"{bucket.path}/link")
    for each in bucket, versioned:
        toystore("quota", each.name, "5M")
        wait_until_refused(each, 3 * MIB)
        Upload(each, "a").part(1, data(3 * MIB)).expect(403, "QuotaExceeded")


def test_a_completed_upload_counts_once_as_a_version(bucket):
    bucket.set_versioning("Enabled")
    toystore("quota", bucket.name, "3M")
    probe, upload = Upload(bucket, "probe"), Upload(bucket, "key")
    wait_for(lambda: probe.part(1, data(4 * MIB)).code == "QuotaExceeded")
    probe.request("DELETE").expect(204)
    wait_for(lambda: upload.part(1, data(2 * MIB)).status == 200)
    upload.complete().expect(200)
    equal(json.loads(toystore("--json", "du", bucket.name))["bytes"] // MIB, 2)


def test_bucket_not_empty_names_the_cause(bucket):
    def cause():
        return bucket.delete("").expect(409, "BucketNotEmpty").texts("Message")[0]

    for key, words in ("a/b/", 'the directory object "a/b/"'), ("a/b", 'the object "a/b"'):
        bucket.put(key).expect(200)
        assert words in cause(), cause()
        bucket.delete(key).expect(204)
    os.symlink("x", f"{mounted(bucket)}/link")
    assert "only a mount" in cause() and '"link"' in cause(), cause()


run(globals())
