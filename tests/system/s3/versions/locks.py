"""For versions.sh: a locked version survives a stolen key, root in a mount, and history --forget."""

import os
import subprocess
import time

from common import MIB, Upload, data, equal, read, run, toystore, wait_for, write
from versioned import (BYPASS, date_in, delete, enable_lock, get, history, hold, lock_headers, new_client, put, retain,
                       set_versioning)

officer = new_client("officer", "--bypass-governance")


def test_an_ordinary_key_weakens_no_lock(bucket):
    bucket.put("k", headers=lock_headers("COMPLIANCE")).expect(400, "InvalidRequest")
    enable_lock(bucket)
    ids = {mode: put(bucket, mode, b"x", lock_headers(mode)) for mode in ("GOVERNANCE", "COMPLIANCE")}
    ids["held"] = put(bucket, "held", b"x", {"x-amz-object-lock-legal-hold": "ON"})
    for key, version in ids.items():
        delete(bucket, key, version, BYPASS).expect(403, "AccessDenied")
    for mode in "GOVERNANCE", "COMPLIANCE":
        retain(bucket, mode, mode, date_in(60), BYPASS).expect(403)
        retain(bucket, mode, None, None, BYPASS).expect(403)
        retain(bucket, mode, mode, "9999-12-31T23:59:59.5+01:00").expect(200)
        equal(bucket.head(mode).headers["x-amz-object-lock-retain-until-date"], "9999-12-31T22:59:59.500Z")
    hold(bucket, "held", "OFF").expect(403)
    set_versioning(bucket, "Suspended").expect(409, "InvalidBucketState")
    retain(bucket, "held", "COMPLIANCE", date_in(-60)).expect(400, "InvalidArgument")

    delete(bucket, "GOVERNANCE", ids["GOVERNANCE"], via=officer).expect(403)
    delete(bucket, "GOVERNANCE", ids["GOVERNANCE"], BYPASS, officer).expect(204)
    delete(bucket, "COMPLIANCE", ids["COMPLIANCE"], BYPASS, officer).expect(403)
    retain(bucket, "COMPLIANCE", "GOVERNANCE", "9999-12-31T23:59:59Z", BYPASS, officer).expect(403)
    delete(bucket, "held", ids["held"], BYPASS, officer).expect(403)
    hold(bucket, "held", "OFF", officer).expect(200)
    delete(bucket, "held", ids["held"]).expect(204)
    equal(history(bucket), [("COMPLIANCE", ids["COMPLIANCE"])])


def test_locked_versions_survive_a_mount(bucket):
    bodies = [data(MIB, seed) for seed in range(3)]
    bucket.put("old", bodies[0]).expect(200)
    enable_lock(bucket, "<Rule><DefaultRetention><Mode>COMPLIANCE</Mode><Days>1</Days></DefaultRetention></Rule>")
    retain(bucket, "old", "COMPLIANCE", date_in(3600)).expect(200)
    upload = Upload(bucket, "d/upload", {"x-amz-object-lock-legal-hold": "ON"})
    upload.part(1, bodies[2]).expect(200)
    ids = {"old": "null", "d/put": put(bucket, "d/put", bodies[1]),
           "d/upload": upload.complete().expect(200).headers["x-amz-version-id"]}
    equal(bucket.head("d/upload").headers["x-amz-object-lock-legal-hold"], "ON")
    toystore("snapshot", bucket.name)
    for key in ids:
        write(f"{bucket.path}/{key}", b"ransom")
        forget = ["toystore", "--node", "127.0.0.2", "history", "--forget", f"{bucket.name}/{key}"]
        assert ids[key].encode() in subprocess.run(forget, stderr=subprocess.PIPE).stderr
    put(bucket, "old", b"over the mount's file, which must not become the version null")
    assert subprocess.run(["rm", "-rf", bucket.path], stderr=subprocess.DEVNULL).returncode != 0
    equal(os.listdir(bucket.path), [])
    for (key, version), body in zip(ids.items(), bodies):
        delete(bucket, key, version, BYPASS, officer).expect(403)
        put(bucket, key, headers={"x-amz-copy-source": f"{bucket.name}/{key}?versionId={version}"})
        assert get(bucket, key, version).expect(200).body == body == read(f"{bucket.path}/{key}")


DEFAULT_DAY = "<Rule><DefaultRetention><Mode>COMPLIANCE</Mode><Days>1</Days></DefaultRetention></Rule>"


def test_the_default_period_can_be_set_again_at_once(bucket):
    enable_lock(bucket, DEFAULT_DAY)
    for key in "abcdef":
        put(bucket, key)
        retain(bucket, key, "COMPLIANCE", date_in(86400)).expect(200)


def test_an_upload_whose_retention_has_ended_has_none(bucket):
    ended = lock_headers("COMPLIANCE", -60)
    bucket.put("k", headers=ended).expect(400, "InvalidRequest")
    enable_lock(bucket, DEFAULT_DAY)
    put(bucket, "source")
    upload = Upload(bucket, "upload", ended)
    upload.part(1, b"x").expect(200)
    ids = {"put": put(bucket, "put", b"x", ended),
           "copy": put(bucket, "copy", headers={**ended, "x-amz-copy-source": f"{bucket.name}/source"}),
           "upload": upload.complete().expect(200).headers["x-amz-version-id"],
           "held": put(bucket, "held", b"x", {**ended, "x-amz-object-lock-legal-hold": "ON"})}
    for key, version in ids.items():
        bucket.get(key, query={"retention": ""}).expect(404, "NoSuchObjectLockConfiguration")
        delete(bucket, key, version).expect(403 if key == "held" else 204)


def test_a_retention_ends(bucket):
    enable_lock(bucket)
    end = time.time() + 2
    version = put(bucket, "k", b"x", lock_headers("COMPLIANCE", 3))
    wait_for(lambda: delete(bucket, "k", version).status == 204)
    assert time.time() >= end


run(globals())
