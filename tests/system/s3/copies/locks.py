"""A copy takes every stronger lock. What a lock refuses is reported once, and done when the lock has ended."""

import glob
import json
import os
import subprocess
import time

from buckets import LARGE, Bucket, equal
from sites import far, is_silent, near, says, state_file


def mirror(*options, status=0):
    return near.mirror("/", far, "/", *options, status=status)


def warnings():
    reports = [subprocess.check_output([*site.command, "status", "--json"]) for site in (near, far)]
    return [warning["id"] for report in reports for warning in json.loads(report)["health"]["warnings"]
            if "mirror" in warning["id"] or "bucket" in warning["id"]]


def refused_once(*texts):
    says(mirror(status=1), *texts)
    is_silent(mirror())


def back_up(directory):
    chain = directory.replace("/", "store") + ".chain"
    os.makedirs(chain, exist_ok=True)
    near.run("backup", f"{chain}/{len(os.listdir(chain)) + 1}.tar", directory, "--index", chain + ".index")
    return chain


def locked(site, name):
    bucket = Bucket(site, name)
    bucket.s3("PUT", headers={"x-amz-bucket-object-lock-enabled": "true"}).expect(200)
    return bucket


def with_held_version(site, name):
    bucket = locked(site, name)
    bucket.put("unlocked", "goes")
    version = bucket.put("d/held", "stays")
    bucket.hold("d/held", version, "ON")
    return bucket, version


def destroy(bucket, version):
    bucket.hold("d/held", version, "OFF")
    bucket.empty()
    bucket.s3("DELETE").expect(204)


def retention(bucket, key):
    """The mode, and the days that remain."""
    found = bucket.s3("GET", key, {"retention": ""}).expect(200).xml
    until = time.mktime(time.strptime(found.findtext("RetainUntilDate")[:19], "%Y-%m-%dT%H:%M:%S"))
    return found.findtext("Mode"), round((until - time.time()) / 86400)


def names(site):
    return [name.rstrip("/") for name in site.run("ls").split()]


def aside(name):
    found, = (other for other in names(far) if other.startswith(name + "-locked-"))
    return Bucket(far, found)


def stored(bucket):
    return [(key, version) for key, version, kind, _ in bucket.listed() if kind == "Version"]


os.environ["TZ"] = "UTC"
time.tzset()

# ---- a stronger mode
source, copy, restored = locked(near, "vault"), Bucket(far, "vault"), Bucket(near, "restored")
ids = {key: source.put(key, key) for key in ("raised", "earlier", "later", "shortened", "deleted")}
for key, version in ids.items():
    source.retain(key, version, 30)
is_silent(mirror())
back_up("vault")
source.retain("raised", ids["raised"], 2555, "COMPLIANCE")
is_silent(mirror())
equal(copy, source)
chain = back_up("vault")
is_silent(near.run("restore", chain, "restored"))
equal(restored, source)
# The first archive's lock is weaker than the restored one, but the chain as a whole is not.
assert "lock" not in near.run("restore", chain, "restored", "--accept-loss")
is_silent(mirror())

# ---- the copy keeps a retention that is stronger in either mode or date
source.retain("earlier", ids["earlier"], 10, "COMPLIANCE")
copy.retain("later", ids["later"], 30, "COMPLIANCE")
source.retain("later", ids["later"], 40)
source.retain("shortened", ids["shortened"], 5)
copy.hold("raised", ids["raised"], "ON")
source.delete("deleted", ids["deleted"])
says(mirror(status=1), "its retention here is stronger", "its legal hold here stays", "not deleted",
     "refused 5 changes")
assert warnings() == ["mirror_failing"], warnings()
is_silent(mirror())
assert warnings() == []
assert [retention(copy, key) for key in ("earlier", "later", "shortened")] == \
    [("GOVERNANCE", 30), ("COMPLIANCE", 30), ("GOVERNANCE", 30)]

back_up("vault")
says(near.run("restore", chain, "restored", "--accept-loss", status=1), "refused 3 changes")
says(near.run("restore", chain, "restored", "--accept-loss"), "still refuse 3 changes")
assert retention(restored, "earlier") == ("GOVERNANCE", 30)
is_silent(mirror())

# ---- a new refusal is reported beside old ones, and the changes follow the end of the locks
source.retain("later", ids["later"], 40)
copy.hold("later", ids["later"], "ON")
refused_once("refused 1 change,")
for key in "shortened", "deleted":
    copy.retain(key, ids[key], 3 / 86400)
deadline = time.monotonic() + 120
while ("deleted", ids["deleted"]) in stored(copy):
    assert time.monotonic() < deadline, "the version outlives its lock"
    is_silent(mirror())
assert retention(copy, "shortened") == ("GOVERNANCE", 5)

# ---- a locked null version that the source has replaced
nulls = locked(near, "nulls")
near.run("put", "nulls/file", "first")
nulls.hold("file", "null", "ON")
is_silent(mirror())
nulls.hold("file", "null", "OFF")
nulls.delete("file", "null")
near.run("put", "nulls/file", "second")
nulls.hold("file", "null", "ON")
refused_once("not replaced")
assert far.run("get", "nulls/file") == "second"

# ---- a deleted bucket stays with its locked versions, and everything else is mirrored
doomed = {name: with_held_version(near, name) for name in ("deleted", "plain", "file", "unlocked")}
is_silent(mirror())
for bucket, version in doomed.values():
    destroy(bucket, version)
os.mkdir("near/plain")
near.run("put", "file", "in the place of a bucket")
Bucket(near, "unlocked").s3("PUT").expect(200)
Bucket(near, "unlocked").set_versioning("Enabled")
refused_once("deleted: this S3 bucket is to be deleted", "is now plain-locked-", "object lock stays on")
assert far.run("get", "file") == "in the place of a bucket"
kept = {"deleted": Bucket(far, "deleted"), "plain": aside("plain"), "file": aside("file"),
        "unlocked": Bucket(far, "unlocked")}
for name, bucket in kept.items():
    assert stored(bucket) == [("d/held", doomed[name][1])], (name, stored(bucket))
    bucket.hold("d/held", doomed[name][1], "OFF")
assert far.run("log").count("refused to delete the locked versions") == 3
is_silent(mirror())
assert warnings() == []
assert names(far) == names(near) and stored(kept["unlocked"]) == [], names(far)

# ---- a locked bucket that was made on the receiver does not block --discard-changes
bucket, version = with_held_version(far, "local")
says(mirror(status=1), "created or replaced on the receiver")
says(mirror("--discard-changes", status=1), "local: this S3 bucket is to be deleted")
is_silent(mirror())
assert stored(bucket) == [("d/held", version)]
says(far.run("receive", "/", "--promote"), "is now the source")
assert stored(bucket) == [("d/held", version)]

# ---- a bucket below a deleted directory, in a source that has no other bucket
bucket, version = with_held_version(near, "single")
near.run("backup", "single.tar", "single")
near.run("restore", "single.tar", "tree/parent/nested")
near.mirror("tree", far, "elsewhere")
os.rename("near/tree/parent/nested", "near/nested")
os.rmdir("near/tree/parent")
says(near.mirror("tree", far, "elsewhere", status=1), "is now elsewhere/nested-locked-")
is_silent(near.mirror("tree", far, "elsewhere"))
name, = far.run("ls", "elsewhere").split()
assert name.startswith("nested-locked-")

# ---- a promotion brings back a bucket that an interrupted run was moving
far.run("receive", "elsewhere", "--promote")
far.mirror("elsewhere", near, "back")
subprocess.run([*far.command, "put", "elsewhere/large"], input=os.urandom(LARGE), check=True)
far.run("mirror", "elsewhere", "--state", state_file("elsewhere", "back"), "--", "bash", "-c",
        f"exec {' '.join(near.command)} receive back < <(dd bs=1 count=20000 status=none)", status=3)
os.rename(f"near/back/{name}", glob.glob("near/back/.toystore-mirror-*")[0] + "/9")
near.run("receive", "back", "--promote", "--discard-changes")
assert near.run("ls", "back").split() == [name], near.run("ls", "back")
os.rename(f"near/back/{name}", "near/returned")
assert stored(Bucket(near, "returned")) == [("d/held", version)]

# ---- a chain in which a file replaces a bucket with locked versions
bucket, version = with_held_version(near, "replaced")
back_up("/")
destroy(bucket, version)
near.run("put", "replaced", "a file")
back_up("/")
near.run("put", "last", "after the refusal")
says(far.run("restore", back_up("/"), "all", status=1), "is now all/replaced-locked-", "refused 1 change,")
assert (far.run("get", "all/replaced"), far.run("get", "all/last")) == ("a file", "after the refusal")
for site in near, far:
    site.run("check")
