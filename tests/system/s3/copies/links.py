"""A restore or mirror has the versions and locks of its source, however their files are linked."""

import os

from buckets import LARGE, Bucket, equal
from sites import far, near


def make_bucket(name: str) -> Bucket:
    bucket = Bucket(near, name)
    bucket.s3("PUT", headers={"x-amz-bucket-object-lock-enabled": "true"}).expect(200)
    return bucket


def lock_link(bucket: Bucket, existing: str, key: str) -> None:
    """Makes `key` a stored version whose file is the one at `existing`."""
    os.link(f"m/{existing}", f"m/{bucket.name}/{key}")
    bucket.hold(key, "null", "ON")


def copy_and_compare(number: int) -> None:
    near.run("backup", f"chain/{number}.tar", "--index", "index")
    far.run("restore", f"chain/{number}.tar")
    near.run("backup", "alone.tar", "one")
    far.run("restore", "alone.tar", f"alone{number}")
    near.mirror("one", far, "mirrored")
    for name in "one", f"alone{number}", "mirrored":
        equal(Bucket(far, name), one)
    equal(Bucket(far, "two"), two)
    far.run("restore", "chain", f"selected{number}", "--only", "one")
    far.run("backup", "selected.tar", f"selected{number}/one")  # S3 serves only the top level
    far.run("restore", "selected.tar", f"served{number}")
    equal(Bucket(far, f"served{number}"), one)


for directory in "chain", "m/outside":
    os.mkdir(directory)
one, two = make_bucket("one"), make_bucket("two")
for name in "linked-outside", "twice", "across", "returned", "linked-later":
    one.put(name, "old")
    one.retain(name, one.put(name, os.urandom(LARGE if name == "twice" else 10)), 10)
os.link("m/one/linked-outside", "m/outside/first")
lock_link(one, "one/twice", "twice-again")
lock_link(two, "one/across", "across")
os.link("m/one/returned", "m/outside/returned")
one.put("returned", "newer")
copy_and_compare(1)

# No version changes, but the increments have the files again.
os.link("m/one/linked-later", "m/outside/later")
os.link("m/one/twice", "m/outside/twice")
os.unlink("m/outside/first")
os.rename("m/outside/returned", "m/one/returned")  # an older version becomes the current one
copy_and_compare(2)
