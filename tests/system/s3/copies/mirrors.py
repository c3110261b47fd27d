"""Versioned buckets in mirrors."""

import os
import re
import subprocess
import sys

from buckets import LARGE, Bucket, change_history, equal, make_history, weaken_locks
from sites import far, is_silent, near, says, state_file


def mirror(*options, status=0):
    return near.mirror("/", far, "/", *options, status=status)


def break_link(sender, directory, receiver, target):
    """A run whose link ends in the middle of the data of a large version."""
    command = f"exec {' '.join(receiver.command)} receive {target} < <(dd bs=1 count=20000 status=none)"
    sender.run("mirror", directory, "--state", state_file(directory, target), "--", "bash", "-c", command,
               status=3)


def received_cut():
    return set(re.findall(r"mirror-[^ ]*\.received", far.run("history")))


def forge(site, *words):
    program = os.path.join(os.path.dirname(__file__), "../../check/forge.py")
    return subprocess.check_output([sys.executable, program, site.command[-1], *words], text=True).split()


def bucket_records(site):
    annexes = [name for name in forge(site, "hidden", ".toystore/dirs/" + "0" * 40) if "-" in name]
    return annexes + forge(site, "hidden", ".toystore/buckets")


def vault(bucket):
    return [version for version in bucket.state() if version[0].startswith("vault/")]


source, ids = make_history(near, "source")
copy = Bucket(far, "source")
says(mirror(), "lifecycle rules are mirrored, but stay disabled")
equal(copy, source)
assert copy.rule_states() == ["Disabled"]
is_silent(mirror())
change_history(source, ids)
is_silent(mirror())
equal(copy, source)
source.retain("vault/ä b", ids["retained"], 30)  # changes no file
is_silent(mirror())
equal(copy, source)

# ---- a backup of the receiver has all of it
far.run("backup", "receiver.tar", "source")
near.run("restore", "receiver.tar", "returned")
equal(Bucket(near, "returned"), source)
returned = Bucket(near, "returned")
returned.hold("vault/ä b", ids["held"], "OFF")
returned.empty()
returned.s3("DELETE").expect(204)

# ---- an interrupted cut is not confirmed without its versions
records = bucket_records(near), bucket_records(far)
other = Bucket(near, "other")
other.s3("PUT").expect(200)
other.set_versioning("Enabled")
large = other.put("a", os.urandom(LARGE))
other.put("a", "small")
cut = received_cut()
break_link(near, "/", far, "/")
assert large not in [version for _, version, _, _ in Bucket(far, "other").listed()]
assert received_cut() == cut
mirror()
equal(Bucket(far, "other"), other)

# ---- a renamed bucket keeps its versions, and a deleted one goes
os.rename("near/other", "near/renamed")
other = Bucket(near, "renamed")
is_silent(mirror())
equal(Bucket(far, "renamed"), other)
other.empty()
os.rmdir("near/renamed")
is_silent(mirror())
assert (bucket_records(near), bucket_records(far)) == records
Bucket(far, "renamed").s3("HEAD").expect(404)

# ---- a version that only the receiver has is a local change
copy.put("local", "only here")
copy.delete("local")
says(mirror(status=1), "created on the receiver", "--discard-changes")
mirror("--discard-changes")
equal(copy, source)

# ---- locks hold against the source; only the first run says so, and fails
locked = vault(copy)
weaken_locks(source, ids)
source.put("later", "after the refusal")
says(mirror(status=1), "not deleted, because it is locked here", "its legal hold here stays",
     "all files are mirrored, but the receiver has refused")
is_silent(mirror())
assert far.run("log").count("refused 2 changes to locked versions") == 1
assert vault(copy) == locked
copy.s3("GET", "later").expect(200)

before = copy.state()

# ---- failover; rules only on request
says(far.run("receive", "/", "--promote"), "repeat this command with --lifecycle")
assert copy.state() == before and copy.rule_states() == ["Disabled"]
says(far.run("receive", "/", "--promote", "--lifecycle"), "lifecycle rules are active now")
assert copy.rule_states() == ["Enabled"]

# ---- an older receiver gets the files, and the run says what is missing
relay = f"{os.environ['BUILD']}/tests/system/mirror/older_peer | {' '.join(near.command)} receive old"
says(far.run("mirror", "source", "--state", "old.state", "--", "sh", "-c", relay, status=1),
     "the receiver or a member of its cluster runs an older version")
assert near.run("get", "old/later") == "after the refusal"

# ---- a promotion keeps a cut whose locked versions have begun to arrive
far.mirror("source", near, "partial")
equal(Bucket(near, "partial"), copy)
copy.put("a", os.urandom(LARGE))
copy.put("a", "the newest")
break_link(far, "source", near, "partial")
says(near.run("receive", "partial", "--promote"), "some of its versions and locks may be missing")
assert near.run("get", "partial/a") == "the newest"
near.run("check")
far.run("check")

# ---- lost versions come back with their locks, by a run and by a restore
records = bucket_records(near)
frail, copy = Bucket(far, "frail"), Bucket(near, "frail")
frail.s3("PUT", headers={"x-amz-bucket-object-lock-enabled": "true"}).expect(200)
locked = frail.put("a", os.urandom(LARGE))
frail.retain("a", locked, 10)
frail.put("a", os.urandom(LARGE))
frail.put("b", "small")
far.mirror("frail", near, "frail")
annex, = (name for name in bucket_records(near) if name.startswith("versions") and name not in records)
forge(near, "annex", annex)
says(far.mirror("frail", near, "frail"), f"{locked}: was lost here, and is back")
equal(copy, frail)
forge(near, "version", annex)
says(near.run("check", "frail", status=1), f"frail/a?versionId={locked}: lost")
says(far.mirror("frail", near, "frail"), f"{locked}: was lost here, and is back")
equal(copy, frail)
far.run("backup", "frail.tar", "frail")
forge(near, "version", annex)
says(near.run("restore", "frail.tar", "frail"), f"{locked}: was lost here, and is back")
equal(copy, frail)
