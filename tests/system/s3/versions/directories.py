"""For mounted_versions.sh: locks on directory objects."""

import os

from common import Bucket, equal, run, toystore
from versioned import (BYPASS, IMPLIED, date_in, delete, enable_lock, entries, get, history, hold, lock_headers,
                       new_client, put, retain)

officer = new_client("directory-officer", "--bypass-governance")


def lock_of(response):
    return [response.expect(200).headers["x-amz-object-lock-" + name]
            for name in ("mode", "retain-until-date", "legal-hold")]


def test_a_locked_directory_survives_a_key_and_a_mount(bucket):
    enable_lock(bucket)
    headers = lock_headers("COMPLIANCE")
    bucket.put("a/d/", headers={**headers, "x-amz-meta-owner": "me"}).expect(200)
    lock = ["COMPLIANCE", headers["x-amz-object-lock-retain-until-date"][:-1] + ".000Z", None]
    equal(lock_of(bucket.head("a/d/")), lock)
    equal((list(bucket.listing()), os.listdir(bucket.path + "/a/d")), (["a/d/"], []))
    equal([item.findtext("ETag") for item in entries(bucket)], [bucket.head("a/d/").headers["ETag"]])
    for remove in lambda: bucket.delete("a/d/").expect(204), lambda: os.rmdir(bucket.path + "/a/d"):
        delete(bucket, "a/d/", "null", BYPASS, officer).expect(403, "AccessDenied")
        equal(history(bucket), [("a/d/", "null")])
        remove()
        equal(bucket.get("a/d/").expect(404).headers["x-amz-delete-marker"], "true")
        for size in 1, 1000:
            equal(history(bucket, **{"max-keys": size}), [("a/d/", IMPLIED, "marker"), ("a/d/", "null")])
        equal(lock_of(get(bucket, "a/d/", "null")), lock)
        delete(bucket, "a/d/", "null").expect(403)
        bucket.request("DELETE", "").expect(409, "BucketNotEmpty")
        delete(bucket, "a/d/", IMPLIED).expect(204)
        equal(bucket.head("a/d/").expect(200).headers["x-amz-meta-owner"], "me")
    bucket.put("a/d/.toystore-directory-lock").expect(403)
    delete(bucket, "a/d/.toystore-directory-lock", "null").expect(403)


def test_locks_of_a_directory_change_like_those_of_a_file(bucket):
    enable_lock(bucket)
    version = put(bucket, "implicit/k")
    for key in "implicit/", "missing/", "implicit/k/":
        hold(bucket, key, "ON").expect(404, "NoSuchKey")
    delete(bucket, "implicit/k", version).expect(204)
    os.mkdir(bucket.path + "/d")
    bucket.get("d/", query={"retention": ""}).expect(404)
    hold(bucket, "d/", "OFF").expect(200)
    hold(bucket, "d/", "ON").expect(200)
    retain(bucket, "d/", "GOVERNANCE", date_in(3600)).expect(200)
    equal(bucket.get("d/", query={"retention": ""}).expect(200).texts("Mode"), ["GOVERNANCE"])
    retain(bucket, "d/", "GOVERNANCE", date_in(60)).expect(403)
    hold(bucket, "d/", "OFF").expect(403)
    hold(bucket, "d/", "OFF", officer).expect(200)
    delete(bucket, "d/", "null").expect(403)
    delete(bucket, "d/", "null", BYPASS, officer).expect(204)
    equal(history(bucket), [])
    bucket.request("DELETE", "").expect(204)


def test_another_upload_never_weakens_the_lock(bucket):
    enable_lock(bucket, "<Rule><DefaultRetention><Mode>GOVERNANCE</Mode><Days>2</Days></DefaultRetention></Rule>")
    bucket.put("d/").expect(200)
    mode, date, _ = lock_of(bucket.head("d/"))
    assert mode == "GOVERNANCE" and date > date_in(86400), (mode, date)
    bucket.put("d/", headers={**lock_headers("COMPLIANCE"), "x-amz-meta-refused": "yes"}).expect(403)
    bucket.put("d/", headers={**lock_headers("COMPLIANCE", 10 ** 6), "if-none-match": "*"}).expect(412)
    equal((lock_of(bucket.head("d/")), bucket.head("d/").headers["x-amz-meta-refused"]), ([mode, date, None], None))
    bucket.put("d/", headers={**lock_headers("GOVERNANCE"), "x-amz-object-lock-legal-hold": "ON"}).expect(200)
    equal(lock_of(bucket.head("d/")), [mode, date, "ON"])
    bucket.put("d/", headers=lock_headers("COMPLIANCE", 10 ** 6)).expect(200)
    raised = lock_of(bucket.head("d/"))
    assert raised[0] == "COMPLIANCE" and raised[1] > date, raised
    bucket.put("d/").expect(200)
    equal(lock_of(bucket.head("d/")), raised)
    bucket.put("x/" * 510, headers=lock_headers("COMPLIANCE")).expect(400, "InvalidRequest")


def test_a_backup_has_the_lock(bucket):
    enable_lock(bucket)
    bucket.put("d/", headers=lock_headers("COMPLIANCE")).expect(200)
    archive, copy = os.environ["WORK"] + "/directory.tar", Bucket(bucket.name + "-copy")
    toystore("backup", "--live", archive, bucket.name)
    toystore("restore", archive, copy.name)
    equal((history(copy), lock_of(copy.head("d/"))), ([("d/", "null")], lock_of(bucket.head("d/"))))
    toystore("check")


run(globals())
