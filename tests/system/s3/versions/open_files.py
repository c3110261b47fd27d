"""For mounted_versions.sh: no request that leaves an object in place takes it away from a program that has it open."""

import os
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress

from common import MIB, data, equal, read, run, toystore, wait_for, write
from versioned import (date_in, enable_lock, get, history, hold, new_client, put, report, retain, set_versioning, tag,
                       tags)


@contextmanager
def appending(path):
    """Gives a function that appends durably, and checks at the end that the path has all of it."""
    with open(path, "ab", buffering=0) as file:
        wanted, inode = bytearray(read(path)), os.fstat(file.fileno()).st_ino

        def append(more):
            file.write(more)
            os.fsync(file.fileno())
            wanted.extend(more)
            return bytes(wanted)
        yield append
        append(b"last")
    assert read(path) == wanted, f"{path} has {len(read(path))} of {len(wanted)} bytes"
    equal(os.stat(path).st_ino, inode)


def test_a_lock_keeps_the_file_and_its_times(bucket):
    enable_lock(bucket)
    for key, size, lock in [("small", 10, lambda: hold(bucket, "small", "ON")),
                            ("d/large", MIB, lambda: retain(bucket, "d/large", "COMPLIANCE", date_in(3600)))]:
        path = f"{bucket.path}/{key}"
        os.makedirs(os.path.dirname(path), exist_ok=True)
        with appending(path) as append:
            locked = append(data(size))
            before, etag = os.stat(path), bucket.head(key).headers["ETag"]
            lock().expect(200)
            equal(history(bucket, prefix=key), [(key, "null")])
            assert any(name.startswith("x-amz-object-lock") for name in bucket.head(key).headers)
            equal((bucket.head(key).headers["ETag"], get(bucket, key, "null").headers["ETag"]), (etag, etag))
            with open(path, "rb") as again:
                equal(os.fstat(again.fileno()).st_ctime_ns, before.st_ctime_ns)
            newest = append(b"after")
            assert bucket.get(key).body == newest
        equal([version == "null" for _, version in history(bucket, prefix=key)], [False, True])
        write(path, b"overwritten")
        assert get(bucket, key, "null").expect(200).body == locked


def test_a_locked_file_counts_once(bucket):
    enable_lock(bucket)
    write(bucket.path + "/k", data(MIB))
    hold(bucket, "k", "ON").expect(200)
    put(bucket, "other", data(2 * MIB))
    wait_for(lambda: (lambda du: (du["bytes"], du["files"]))(report("du", bucket.name)) == (3 * MIB, 2), 20)


def test_hard_links_are_locked_one_by_one(bucket):
    enable_lock(bucket)
    version = put(bucket, "a", b"shared")
    for name in "b", "c":
        os.link(bucket.path + "/a", f"{bucket.path}/{name}")
    with appending(bucket.path + "/c"):
        for name in "a", "b", "c":
            hold(bucket, name, "ON").expect(200)
        equal(history(bucket), [("a", version), ("b", "null"), ("c", "null")])
        equal([bucket.head(name).headers["x-amz-object-lock-legal-hold"] for name in "abc"], ["ON"] * 3)
    equal((os.stat(bucket.path + "/a").st_nlink, len(history(bucket))), (3, 6))
    equal([get(bucket, name, "null").body for name in "bc"], [b"shared"] * 2)


@contextmanager
def busy(append):
    stop = threading.Event()

    def repeat():
        while not stop.wait(0.02):
            append(b"line\n")

    with ThreadPoolExecutor(1) as pool:
        writer = pool.submit(repeat)
        try:
            yield
        finally:
            stop.set()
        writer.result()


def test_a_busy_writer_blocks_neither_a_lock_nor_an_upload(bucket):
    enable_lock(bucket)
    path = bucket.path + "/log"
    with appending(path) as append:
        append(b"first\n")
        with busy(append):
            versions = [hold(bucket, "log", "ON", via).expect(200).headers["x-amz-version-id"] for via in range(9)]
    for version in versions:
        found = get(bucket, "log", version).expect(200)
        equal(found.headers["x-amz-object-lock-legal-hold"], "ON")
        assert read(path).startswith(found.body)

    before, rotated = len(history(bucket)), None
    with suppress(OSError):  # the writer may be told that its file was replaced
        with open(path, "ab", buffering=0) as file, busy(lambda line: (file.write(line), os.fsync(file))):
            rotated = put(bucket, "log", b"rotated")
    equal((history(bucket)[0], len(history(bucket))), (("log", rotated), before + 1))


def test_a_refused_upload_changes_nothing(bucket):
    set_versioning(bucket).expect(200)
    toystore("quota", bucket.name, "2M")
    with appending(bucket.path + "/k") as append:
        append(data(2 * MIB - 4096))
        wait_for(lambda: any(each["path"] == bucket.name and (each["bytes_used"] or 0) > MIB
                             for each in report("quota")))
        bucket.put("k", data(100000)).expect(403, "QuotaExceeded")
        bucket.put("k", b"x", {"if-match": '"other"'}).expect(412)
    os.unlink(bucket.path + "/k")
    equal(history(bucket), [])
    put(bucket, "d/k")
    os.unlink(bucket.path + "/d/k")
    bucket.put("d/k", b"x", {"if-match": '"other"'}).expect(404)
    equal(bucket.get("", query={"delimiter": "/"}).texts("CommonPrefixes/Prefix"), ["d/"])


def test_tags_keep_hard_links(bucket):
    for key, size in ("small", 10), ("large", MIB), ("versioned", 10):
        if key == "versioned":
            set_versioning(bucket).expect(200)
        bucket.put(key, data(size)).expect(200)
        os.link(f"{bucket.path}/{key}", f"{bucket.path}/{key}-link")
        with appending(f"{bucket.path}/{key}"):
            tag(bucket, key, "web").expect(200)
        equal([tags(bucket, key), tags(bucket, key + "-link")], [["web"]] * 2)
        assert read(f"{bucket.path}/{key}") == read(f"{bucket.path}/{key}-link")


def test_a_key_tags_no_name_outside_its_directories(bucket):
    for directory in "own/deep", "also/deep", "other":
        os.makedirs(f"{bucket.path}/{directory}")
    limited = new_client(bucket.name, "--below", bucket.name + "/own", "--below", bucket.name + "/own/deep",
                         "--below", bucket.name + "/also")
    for key in "plain", "versioned":
        if key == "versioned":
            set_versioning(bucket).expect(200)
        version = put(bucket, "own/" + key, b"x")
        for directory in "own/deep", "also/deep":
            os.link(f"{bucket.path}/own/{key}", f"{bucket.path}/{directory}/{key}")
        tag(bucket, "own/" + key, "inside", via=limited).expect(200)
        os.link(f"{bucket.path}/own/{key}", f"{bucket.path}/other/{key}")
        for query in {}, {"versionId": version or "null"}:
            tag(bucket, "own/" + key, "outside", query, limited).expect(403, "AccessDenied")
        equal((tags(bucket, "other/" + key), os.stat(f"{bucket.path}/own/{key}").st_nlink), (["inside"], 4))


run(globals())
