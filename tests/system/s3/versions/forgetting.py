"""For forgetting.sh."""

import os
import subprocess

from common import MIB, MOUNT, Bucket, Upload, equal, run, toystore, wait_for
from versioned import delete, enable_lock, get, lock_headers, put, set_versioning

ERASED = "the old versions are erased from all snapshots and disks"


def command(*words):
    return subprocess.run(["toystore", "--node", "127.0.0.2", *words], capture_output=True)


def forget(path, status, *texts):
    done = command("history", "--forget", path)
    message = done.stderr.decode()
    assert done.returncode == status and all(text in message for text in texts), (done.returncode, message)
    assert (ERASED in message) == (status == 0), message


def secret(size):
    """Begins with text for grep. The rest is random, so that it is stored uncompressed."""
    return os.urandom(20).hex().encode() + os.urandom(size)


def is_on_disks(body):
    disks = [f"{os.environ['WORK']}/d{number}" for number in (1, 2, 3)]
    return subprocess.run(["grep", "-rqsaF", body[:40], *disks]).returncode == 0


def backup(bucket):
    return command("backup", "--at", bucket.name, "-", bucket.name)


def test_deleted_versions(bucket):
    """Small, large and multipart versions, current or not in the snapshot, below a directory that is gone."""
    set_versioning(bucket).expect(200)
    bodies = [secret(60), secret(2 * MIB), secret(MIB), secret(60)]
    other = secret(60)
    ids = [put(bucket, "d/key", body) for body in bodies[:2]]
    upload = Upload(bucket, "d/key")
    upload.part(1, bodies[2]).expect(200)
    toystore("snapshot", f"{bucket.name}-uploading")
    ids += [upload.complete().expect(200).headers["x-amz-version-id"], put(bucket, "d/key", bodies[3])]
    other_id = put(bucket, "d/other", other)
    os.symlink(f"{bucket.name}/d", f"{MOUNT}/link")
    toystore("snapshot", bucket.name)
    bucket.delete("d/key").expect(204)  # this marker stays
    for version in ids:
        delete(bucket, "d/key", version).expect(204)
    delete(bucket, "d/other", other_id).expect(204)
    assert all(map(is_on_disks, bodies))

    forget(f"{bucket.name}/d", 1, "this was a directory")
    forget("link/key", 0)
    archive = backup(bucket)
    equal([body[:40] in archive.stdout or is_on_disks(body) for body in bodies], [False] * len(bodies))
    assert archive.returncode == 0 and other in archive.stdout, archive.stderr


def test_versions_that_still_exist(bucket):
    enable_lock(bucket)
    locked, deleted, current = secret(MIB), secret(60), secret(60)
    deleted_id = put(bucket, "key", deleted)
    locked_id = put(bucket, "key", locked, lock_headers("COMPLIANCE"))
    toystore("snapshot", bucket.name)
    put(bucket, "key", current)
    delete(bucket, "key", deleted_id).expect(204)

    forget(f"{bucket.name}/key", 1, "noncurrent S3 versions stay (1,", locked_id, "only the deleted versions")
    assert not is_on_disks(deleted)
    equal(get(bucket, "key", locked_id).expect(200).body, locked)
    equal(bucket.get("key").expect(200).body, current)
    equal(toystore("get", "--at", bucket.name, f"{bucket.name}/key"), locked)


def test_source_of_a_copy(bucket):
    """The deleted version shares its chunks with another key, which is deleted too, but not forgotten."""
    set_versioning(bucket).expect(200)
    body = secret(MIB)
    ids = {"source": put(bucket, "source", body)}
    ids["copy"] = put(bucket, "copy", headers={"x-amz-copy-source": f"{bucket.name}/source"})
    toystore("snapshot", bucket.name)
    for key, version in ids.items():
        delete(bucket, key, version).expect(204)

    forget(f"{bucket.name}/copy", 0, "delete and forget each of them too")
    equal(toystore("get", "--at", bucket.name, f"{bucket.name}/source"), body)
    forget(f"{bucket.name}/source", 0)
    assert not is_on_disks(body)


def test_renamed_bucket(bucket):
    set_versioning(bucket).expect(200)
    bodies = [secret(60), secret(60)]
    ids = [put(bucket, "key", body) for body in bodies]
    toystore("snapshot", bucket.name)
    os.rename(bucket.path, f"{bucket.path}-new")
    wait_for(lambda: bucket.head("key").status == 404)

    forget(f"{bucket.name}/key", 1, "still exist elsewhere stay (2)")
    archive = backup(bucket)
    assert archive.returncode == 0 and all(body in archive.stdout for body in bodies), archive.stderr

    renamed = Bucket(f"{bucket.name}-new")
    delete(renamed, "key", ids[0]).expect(204)
    forget(f"{renamed.name}/key", 0)
    equal([is_on_disks(body) for body in bodies], [False, True])


run(globals())
