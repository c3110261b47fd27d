"""For mounted_versions.sh: the times of listed versions, and where a listing continues."""

import os
import shutil
from concurrent.futures import ThreadPoolExecutor
from email.utils import parsedate_to_datetime

from common import equal, node, run, write
from versioned import (IMPLIED, delete, enable_lock, entries, history, hold, moment, put, set_versioning, state_at, tag,
                       times)


def test_a_restore_undoes_whatever_a_mount_did(bucket):
    enable_lock(bucket)
    keys = ["removed", "renamed", "overwritten", "backdated", "replaced", "touched", "now-a-directory", "now-a-link",
            "tree/deep/k", "moved/k", "left/k", "right/k", "now-a-file/k", "emptied/k"]
    for key in keys:
        put(bucket, key, key.encode())
    good, before = moment(), times(bucket)
    os.chdir(bucket.path)
    old = os.stat("backdated").st_mtime_ns
    os.rename("renamed", "renamed.locked")
    for name in "renamed.locked", "overwritten", "backdated", "new", "planted":
        write(name, b"evil")
    for name in "renamed.locked", "backdated", "planted":
        os.utime(name, ns=(old, old))
    os.utime("new", (good - 0.01, good - 0.01))
    os.rename("new", "replaced")
    os.utime("touched", (good + 100, good + 100))
    for name in "removed", "now-a-directory", "now-a-link", "emptied/k":
        os.unlink(name)
    os.mkdir("now-a-directory")
    os.symlink("elsewhere", "now-a-link")
    for name in "tree", "now-a-file":
        shutil.rmtree(name)
    write("now-a-file", b"evil")
    for source, target in ("moved", "moved.locked"), ("left", "swap"), ("right", "left"), ("swap", "right"):
        os.rename(source, target)
    os.chdir("/")
    equal(state_at(bucket, good), {key: key.encode() for key in keys})
    after = times(bucket)
    equal({name: after[name] for name in before}, before)
    late = state_at(bucket, moment())
    equal([late.get(key) for key in ("removed", "tree/deep/k", "backdated", "left/k")],
          [None, None, b"evil", b"right/k"])


def test_times_stay(bucket):
    bucket.put("d/older").expect(200)
    enable_lock(bucket)
    for key in "d/written", "d/removed", "d/tagged":
        put(bucket, key)
    write(bucket.path + "/d/written", b"first")
    first = times(bucket)["d/written", "null"]
    between = moment()
    write(bucket.path + "/d/written", b"second")
    os.unlink(bucket.path + "/d/removed")
    before = times(bucket)
    assert first < between < before["d/written", "null"] <= before["d/removed", IMPLIED] < moment()
    write(bucket.path + "/d/sibling", b"changes the directory")
    os.chmod(bucket.path + "/d", 0o750)
    for key in "d/older", "d/tagged":
        tag(bucket, key, "x").expect(200)
        os.chmod(f"{bucket.path}/{key}", 0o600)
        hold(bucket, key, "ON").expect(200)
    put(bucket, "d/written")
    after = times(bucket)
    equal({name: after[name] for name in before}, before)


def test_each_version_has_its_own_millisecond(bucket):
    set_versioning(bucket).expect(200)
    version = put(bucket, "k")
    header = parsedate_to_datetime(bucket.head("k").headers["Last-Modified"]).timestamp()
    equal(int(times(bucket)["k", version]), header)
    assert bucket.get("", query={"list-type": 2}).texts("LastModified")[0].endswith(".000Z")
    with ThreadPoolExecutor(24) as pool:
        list(pool.map(lambda i: put(bucket, "k", via=node(i % 3 + 1)), range(48)))
    listed = list(times(bucket).values())
    equal((len(listed), listed), (49, sorted(set(listed), reverse=True)))


def test_a_listing_continues_behind_deleted_versions(bucket):
    for size, kept in (1, 0), (1, 2), (2, 1), (4, 3):
        set_versioning(bucket).expect(200)
        prefix = f"{size}-{kept}-"
        for name in "uploaded", "written", "removed", "returned":
            put(bucket, prefix + name)
            if name == "returned":
                os.link(f"{bucket.path}/{prefix}{name}", f"{bucket.path}/aside")
            for _ in range(4):
                put(bucket, prefix + name)
        write(f"{bucket.path}/{prefix}written", b"null")
        os.unlink(f"{bucket.path}/{prefix}removed")
        os.rename(f"{bucket.path}/aside", f"{bucket.path}/{prefix}returned")
        wanted, seen = [item[:2] for item in history(bucket, prefix=prefix)], []
        for item in entries(bucket, prefix=prefix, **{"max-keys": size}):
            seen.append((item.findtext("Key"), item.findtext("VersionId")))
            if sum(key == seen[-1][0] for key, _ in seen) > kept:
                delete(bucket, *seen[-1]).expect(204)
        equal(seen, wanted)
        equal(len(history(bucket, prefix=prefix)), 4 * kept - (kept == 1))  # an implied marker is never alone


def test_a_bare_version_id_as_a_marker(bucket):
    set_versioning(bucket).expect(200)
    ids = [put(bucket, "k") for _ in range(3)]
    marker = {"key-marker": "k", "version-id-marker": ids[1]}
    equal(history(bucket, **marker), [("k", ids[0])])
    delete(bucket, "k", ids[1]).expect(204)
    for text in ids[1], ids[0] + "-", ids[0] + "-0", ids[0] + "-x", "-1":
        bucket.request("GET", "", {"versions": "", **marker, "version-id-marker": text}).expect(400, "InvalidArgument")


def test_a_marker_as_a_version_id(bucket):
    set_versioning(bucket).expect(200)
    ids = [put(bucket, "k", data) for data in (b"old", b"new")]
    marker = bucket.request("GET", "", {"versions": "", "max-keys": "1"}).xml.findtext("NextVersionIdMarker")
    put(bucket, "k", b"newest")
    response = bucket.get("k", query={"versionId": marker}).expect(200)
    equal((response.body, response.headers["x-amz-version-id"]), (b"new", ids[1]))
    bucket.get("k", query={"versionId": marker + "-x"}).expect(400, "InvalidArgument")
    delete(bucket, "k", marker).expect(204)
    equal(history(bucket)[1:], [("k", ids[0])])


run(globals())
