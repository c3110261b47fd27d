"""See batches.sh."""

import itertools
import json
import os
import subprocess

from buckets import LARGE, Bucket, equal
from lockstep import Lockstep
from sites import Site, far, near, says

VERSIONS = 12

proxy, watched = Lockstep("127.0.0.9", far.command[-1]), Site("127.0.0.9")


def make_bucket(name):
    bucket = Bucket(near, name)
    bucket.s3("PUT", headers={"x-amz-bucket-object-lock-enabled": "true"}).expect(200)
    return bucket


def restore_until(archive, target, is_due, act):
    """Calls act(process) in the first round for which is_due(counts) holds. Returns the status and the messages."""
    def on_round(counts):
        if is_due(counts):
            proxy.on_round = None
            act(process)
    proxy.take_counts()
    with subprocess.Popen([*watched.command, "restore", "-", target], stdin=subprocess.PIPE,
                          stderr=subprocess.PIPE) as process, open(archive, "rb") as file:
        proxy.on_round = on_round
        messages = process.communicate(file.read())[1]
    proxy.on_round = None
    return process.returncode, messages.decode()


def usage(bucket):
    return json.loads(bucket.site.run("du", bucket.name, "--json"))


def after_call(kind, part, count):
    """Returns a test for the round with the count-th such request after the first read of the lists."""
    def test(_):
        calls = itertools.dropwhile(lambda call: b"/lists-" not in call[1], proxy.calls)
        return sum(call[0] == kind and part(call[1]) for call in calls) >= count
    return test


def is_filling():
    """Returns a test for the first round that has put a record for each version."""
    seen = [0]

    def test(counts):
        seen.append(counts["puts"])
        return seen[-1] - seen[-2] >= VERSIONS
    return test


source = make_bucket("source")
for number in range(VERSIONS):
    version = source.put("a", str(number))
    if number % 5 == 1:
        source.retain("a", version, 10)
        source.delete("a")
near.run("backup", "source.tar", "source")

# ---- a kill after each round that has put something, from the data files on
for extra in itertools.count():
    filling, rounds = is_filling(), []

    def is_due(counts):
        if rounds and counts["puts"] > rounds[-1] or not rounds and filling(counts):
            rounds.append(counts["puts"])
        return len(rounds) > extra
    status, _ = restore_until("source.tar", f"killed{extra}", is_due, subprocess.Popen.kill)
    if status == 0:
        break
assert extra >= 3, "no kill has met the import"
far.run("check")
repeats = [subprocess.Popen([*far.command, "restore", "source.tar", f"killed{number}"]) for number in range(extra)]
assert [repeat.wait() for repeat in repeats] == extra * [0]
for number in range(extra + 1):
    equal(Bucket(far, f"killed{number}"), source)

# ---- another writer gives the stalled import up, and sweeps its entries before their data files have names
raced, newest = Bucket(far, "raced"), []
status, messages = restore_until("source.tar", "raced", is_filling(), lambda _: newest.append(raced.put("a", "new")))
assert status == 1, messages
says(messages, "another client has changed its key meanwhile")
far.run("check")
far.run("restore", "source.tar", "raced")
listed = [version for _, version, _, _ in raced.listed()]
assert newest[0] in listed and [v for v in listed if v not in (newest[0], "null")] == [v[1] for v in source.listed()]

# ---- a key with one version: the file and its version count once, also after a kill in the tie
single = make_bucket("single")
only = single.put("a", "only")
near.run("backup", "single.tar", "single")
steps = {"opened": after_call("gets", lambda key: key.endswith(b"/a"), 1),
         "read": after_call("gets", lambda key: key.endswith(b"/a"), 2),
         "recorded": after_call("puts", lambda key: b"/files/" in key, 2),
         "tied": after_call("puts", lambda key: key.endswith(b"/a"), 1)}
far.run("restore", "single.tar", "whole")
assert usage(Bucket(far, "whole")) == usage(single)
for step, is_due in steps.items():
    copy = Bucket(far, f"killed-{step}")
    assert restore_until("single.tar", copy.name, is_due, subprocess.Popen.kill)[0] < 0
    far.run("restore", "single.tar", copy.name)
    equal(copy, single)
    assert usage(copy) == usage(single), step

# ---- an S3 writer replaces or locks that file in each of those steps
for step, is_due in steps.items():
    raced, newest = Bucket(far, f"replaced-{step}"), []
    status, messages = restore_until("single.tar", raced.name, is_due, lambda _: newest.append(raced.put("a", "new")))
    assert status == 0 or step == "tied", messages  # there, the restore finds its file's record deleted
    assert raced.s3("GET", "a").expect(200).body == b"new"
    assert raced.s3("GET", "a", {"versionId": newest[0]}).expect(200).body == b"new"
    assert raced.s3("GET", "a", {"versionId": only}).expect(200).body == b"only"
    held = Bucket(far, f"held-{step}")
    status, messages = restore_until("single.tar", held.name, is_due,
                                     lambda _: held.hold("a", held.listed()[0][1], "ON"))
    assert status == 0, messages
    assert sum(("x-amz-object-lock-legal-hold", "ON") in version[3][4] for version in held.state()) == 1
    assert held.listed() == single.listed() + (step != "tied") * [("a", "null", "Version", "false")]
    assert usage(held)["files"] == len(held.listed()), step
far.run("check")

# ---- one version of a batch fails, and the others are stored
mixed = make_bucket("mixed")
ids = [mixed.put("a", body) for body in ("first", os.urandom(10 * LARGE), "last")]
copy = Bucket(far, "limited")
far.run("put", "limited/placeholder", "")
far.run("quota", "limited", str(3 * LARGE))
far.run("rm", "limited/placeholder")
says(near.mirror("mixed", far, "limited", status=1), ids[1], "quota")
assert {ids[0], ids[2]} <= {version[1] for version in copy.listed()} - {ids[1]}
assert ids[1] not in [version[1] for version in copy.listed()]
far.run("quota", "limited", str(100 * LARGE))
near.mirror("mixed", far, "limited")
equal(copy, mixed)
far.run("check")
