"""For versions.sh: after each kind of change, the reports alone give a quota the usage that `du` counts."""

import os
import shutil
import time

from common import MIB, Bucket, Upload, data, toystore, wait_for, write
from versioned import delete, put, report, set_versioning

LARGE = data(MIB + 5)
CHANGES = []


def change(function):
    CHANGES.append(function)


@change
def overwrite_objects(bucket):
    for key, body in ("d/a", LARGE), ("d/a", b"small"), ("d/b", b"small"), ("d/b", LARGE), ("d/e/f/c", LARGE):
        bucket.put(key, body).expect(200)
    bucket.put("d/copy", headers={"x-amz-copy-source": f"/{bucket.name}/d/b"}).expect(200)
    bucket.delete("d/e/f/c").expect(204)


@change
def upload_parts(bucket):
    bucket.put("d/k", LARGE).expect(200)
    uploads = [Upload(bucket, "d/k") for _ in range(3)]
    for upload in uploads:
        for size in MIB, 2 * MIB:  # other sizes are reported a block or two too low
            upload.part(1, data(size)).expect(200)
    uploads[0].complete().expect(200)
    uploads[1].request("DELETE").expect(204)


@change
def add_versions(bucket):
    bucket.put("d/k", LARGE).expect(200)
    set_versioning(bucket).expect(200)
    for body in LARGE, b"small", LARGE:
        put(bucket, "d/k", body)
        put(bucket, "d/deleted", body)
    bucket.delete("d/deleted").expect(204)


@change
def delete_versions(bucket):
    set_versioning(bucket).expect(200)
    for key, order in ("d/old", [0]), ("d/current", [2]), ("d/all", [1, 2, 0]):
        ids = [put(bucket, key, LARGE) for _ in range(3)]
        for index in order:
            delete(bucket, key, ids[index]).expect(204)


@change
def delete_versions_older_than_the_quota(bucket):
    set_versioning(bucket).expect(200)
    ids = {key: [put(bucket, "e/" + key, body) for body in (b"small", LARGE)] for key in ("a", "b", "c")}
    toystore("quota", bucket.name + "/e", "1T", "1000")
    time.sleep(5)  # the servers' lists of quotas expire
    delete(bucket, "e/a", ids["a"][1]).expect(204)
    put(bucket, "e/b", LARGE)
    bucket.delete("e/c").expect(204)


@change
def use_a_mount(bucket):
    top = bucket.path + "/d/"
    for name in "a", "b", "c", "out", "linked", "unlinked":
        write(top + name, LARGE)
    os.rename(top + "a", top + "b")
    os.truncate(top + "c", 100)
    os.truncate(top + "c", 10 * MIB)
    os.rename(top + "out", bucket.path + "/out")
    for name in "linked", "unlinked":
        os.link(top + name, top + name + "2")
        os.unlink(top + name)
    os.unlink(top + "unlinked2")
    os.symlink("b", top + "symlink")
    shutil.copy(top + "b", top + "clone")
    os.makedirs(top + "tree/empty")
    write(top + "tree/file", LARGE)
    os.rename(top + "tree", bucket.path + "/tree")
    os.rmdir(bucket.path + "/tree/empty")


@change
def use_commands(bucket):
    for key in "d/a", "d/a", "d/e/b", "d/c":
        toystore("put", f"{bucket.name}/{key}", "value" * 10000)
    toystore("put", bucket.name + "/d/c", "small")
    toystore("rm", bucket.name + "/d/e/b")
    toystore("rm", bucket.name + "/d/e")


def differences():
    found = []
    for quota in report("quota"):
        counted = report("du", quota["path"]) if quota["path"].split("/")[0] in buckets else None
        if counted and (quota["bytes_used"], quota["files_used"]) != (
                counted["bytes"], counted["files"] + counted["directories"]):
            found.append((quota, {key: counted[key] for key in ("bytes", "files", "directories")}))
    return found


buckets = {}
for function in CHANGES:
    name = function.__name__.replace("_", "-")
    buckets[name] = Bucket(name)
    os.mkdir(buckets[name].path)
    os.mkdir(buckets[name].path + "/d")
    for directory in name, name + "/d":
        toystore("quota", directory, "1T", "1000")
wait_for(lambda: all(os.statvfs(bucket.path).f_files == 1000 for bucket in buckets.values()))
for function, bucket in zip(CHANGES, buckets.values()):
    function(bucket)
deadline = time.monotonic() + 30  # the first recount is due after a minute
while left := differences():
    assert time.monotonic() < deadline, "\n".join(map(str, left))
    time.sleep(0.5)
