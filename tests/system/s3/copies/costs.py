"""Restores overlap hard links and object versions, and share their requests."""

import os
import re
import subprocess
import sys

from buckets import Bucket, equal
from lockstep import Lockstep
from sites import Site, far, near

COUNT = 200
LIMITS = {"rounds": 3 * COUNT, "puts": 3.3 * COUNT, "gets": 6 * COUNT}
SHAPES = os.path.join(os.path.dirname(__file__), "../../backup/shapes.py")

proxy, counted = Lockstep("127.0.0.9", far.command[-1]), Site("127.0.0.9")


def take_counts(name):
    counts = proxy.take_counts()
    print(f"{name}: {dict(counts)}", flush=True)
    assert counts["puts"] >= COUNT, "the proxy has missed the command"
    return counts


def restore_shape(shape):
    with open("shape.tar", "wb") as archive:
        subprocess.run([sys.executable, SHAPES, shape, str(COUNT)], stdout=archive, check=True)
    counted.run("restore", "shape.tar", shape)
    return take_counts(shape)


def require(name, counts, *kinds):
    for kind in kinds:
        assert counts[kind] <= LIMITS[kind], f"{name}: {counts[kind]} {kind}; {plain[kind]} for files"


def add_versions(bucket, per_key):
    for number in range(COUNT):
        bucket.put(f"top/{number // per_key}", str(number))


plain = restore_shape("tree")
for shape in "pairs", "adjacent":
    counts = restore_shape(shape)
    require(shape, counts, "rounds")
    assert counts["puts"] < 5.5 * COUNT, "the promotion does not list the second name"

for name, per_key, kinds in ("keys", 1, ["rounds"]), ("versions", 20, ["rounds", "puts"]), \
        ("history", COUNT, ["rounds", "puts"]):
    source = Bucket(near, name)
    source.s3("PUT").expect(200)
    source.set_versioning("Enabled")
    add_versions(source, per_key)
    near.run("backup", "full.tar", name, "--index", f"{name}.index")
    counted.run("restore", "full.tar", name)
    calls = proxy.calls
    counts = take_counts(name)
    require(name, counts, *kinds)
    assert per_key == 1 or counts["gets"] <= LIMITS["gets"], "equal gets are not shared"
    if name == "keys":
        # All keys of the first batch try to create the two annexes and the directory of the lists.
        puts = [key for kind, key in calls if kind == "puts" and not re.search(b"/lists-|/versions-|/top$", key)]
        assert len(puts) < 7.5 * COUNT, f"{len(puts)} puts: the twin number has one of its own"
        assert counts["gets"] < 10.5 * COUNT, "a key is read again"
        assert counts["syncs"] < COUNT / 10, "each key has a sync of its own"
    if name == "versions":
        near.mirror(name, counted, "mirrored")
        require("mirror", take_counts("mirror"), "rounds")
        equal(Bucket(far, "mirrored"), source)
        add_versions(source, per_key)
        near.run("backup", "increment.tar", name, "--index", f"{name}.index")
        counted.run("restore", "increment.tar", name)
        require("increment", take_counts("increment"), "rounds")
        equal(Bucket(far, name), source)
    assert Bucket(far, name).listed() == source.listed()
