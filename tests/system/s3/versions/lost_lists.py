"""The steps of lost_lists.sh. The first argument names one."""

import glob
import json
import os
import subprocess
import sys
import time

from common import Bucket, equal, wait_for
from versioned import delete, history, put, set_versioning

WORK = os.environ["WORK"]
NEAR, FAR = ["toystore", "--node", "127.0.0.2"], [os.environ["FAR_BIN"] + "toystore", "--node", "127.0.0.3"]
TOP = "kept" if os.environ["FAR_BIN"] else ""
MIRROR = ["mirror", TOP, "--state", WORK + "/state", "--", *FAR, "receive", TOP]
BUCKETS = "kept", "bucket-that-is-lost", "unset"
NULL_KEYS = "was-an-object", "was-a-marker"  # their versions `null` are set back


def command(*words):
    done = subprocess.run([*NEAR, *words], capture_output=True, errors="replace")
    assert done.returncode == 0, done
    return done.stdout + done.stderr


def copy():
    return command(*MIRROR), command("backup", f"{WORK}/chain/{time.time_ns()}.tar", "--index", WORK + "/index")


def make(name, is_versioned=True):
    bucket = Bucket(name)
    wait_for(lambda: bucket.request("PUT", "").status == 200)
    if is_versioned:
        set_versioning(bucket).expect(200)
    return bucket


def on_the_receiver(call):
    own = dict(os.environ)
    with open(WORK + "/far.key") as lines:
        os.environ.update(line.strip().split("=", 1) for line in lines if line.startswith("AWS_"))
    try:
        return call()
    finally:
        os.environ.update(own)


def far_history(name):
    return on_the_receiver(lambda: set(history(Bucket(name), via=1)))


def null_version(name, key, via):
    return Bucket(name).request("GET", key, query={"versionId": "null"}, via=via).body


def write_what_stays():
    os.mkdir(WORK + "/chain")
    bucket = make("kept")
    for key in "deleted", "deleted", "emptied", "shortened":
        put(bucket, key, b"stays")
    make("unset", is_versioned=False)
    suspended = make("suspended")
    set_versioning(suspended, "Suspended").expect(200)
    for key in NULL_KEYS:
        suspended.put(key, b"earlier null").expect(200)
    suspended.request("DELETE", "was-a-marker").expect(204)


def write_what_is_lost():
    put(Bucket("kept"), "first", b"the log ends here")
    for key in "gone", "gone", "shortened", "rewritten":
        put(Bucket("kept"), key, b"lost")
    for key in NULL_KEYS:
        Bucket("suspended").put(key, b"later null").expect(200)
    set_versioning(Bucket("suspended")).expect(200)
    for key in NULL_KEYS:
        put(Bucket("suspended"), key, b"covers null")
    set_versioning(Bucket("unset")).expect(200)
    for bucket in make("bucket-that-is-lost"), Bucket("unset"):
        put(bucket, "k", b"older")
        put(bucket, "k", b"newer")
    subprocess.run([*NEAR, "put", "padding", "the damage ends"], check=True)
    for _ in range(3):  # so that the snapshots are in another block of the log
        subprocess.run([*NEAR, "put", "padding"], input=os.urandom(30000), check=True)
    copy()
    with open(WORK + "/copied", "w") as file:
        json.dump({name: history(Bucket(name), via=0) for name in BUCKETS}, file)


def damage_the_log():
    """Destroys the records with the new versions, but not the snapshots that were taken later."""
    path = max(glob.glob(WORK + "/d1/db/*.log"), key=os.path.getsize)
    with open(path, "r+b") as log:
        data = log.read()
        begin, end = data.index(b"the log ends here"), data.index(b"the damage ends")
        log.seek(begin)
        log.write(b"\x55" * (end - begin))


def acknowledge():
    """Returns the versions that were copied before the loss."""
    wait_for(lambda: Bucket("kept").request("HEAD", "").status == 200)
    wait_for(lambda: subprocess.run([*NEAR, "losses"], capture_output=True).returncode == 1)
    last = json.loads(subprocess.run([*NEAR, "losses", "--json"], capture_output=True).stdout)["last"]
    command("losses", "--acknowledge", str(last))
    with open(WORK + "/copied") as file:
        return {name: {tuple(row) for row in rows} for name, rows in json.load(file).items()}


def an_older_receiver_keeps_them():
    wanted = acknowledge()["kept"]
    for _ in range(2):
        done = subprocess.run([*NEAR, *MIRROR], capture_output=True, text=True)
        assert done.returncode == 1 and "would delete those that this cluster has lost" in done.stderr, done
        equal(far_history("kept"), wanted)


def the_copies_stay():
    wanted, kept = acknowledge(), Bucket("kept")
    left = history(kept, via=0)
    assert len(left) < len(wanted["kept"]) - 3, left
    for key in "deleted", "emptied":
        row = [row for row in left if row[0] == key][-1]
        delete(kept, *row, via=0).expect(204)
        wanted["kept"].remove(row)
    wanted["kept"].add(("rewritten", put(kept, "rewritten", b"again")))

    lost = next(version for key, version in wanted["kept"] if key == "gone")
    for is_first in True, False:
        mirrored, archived = copy()
        assert lost in mirrored and (lost in archived or not is_first), (mirrored, archived)
        for name in BUCKETS:
            equal(far_history(name), wanted[name])
        for key in NULL_KEYS:
            assert null_version("suspended", key, via=0) != b"later null"
            equal(on_the_receiver(lambda: null_version("suspended", key, via=1)), b"later null")

    wanted["bucket-that-is-lost"].add(("new", put(make("bucket-that-is-lost"), "new", b"new")))
    for _ in range(2):
        copy()
        equal(far_history("bucket-that-is-lost"), wanted["bucket-that-is-lost"])
    command("restore", WORK + "/chain", "restored")
    command("backup", WORK + "/restored.tar", "restored")
    members = subprocess.check_output(["tar", "-tf", WORK + "/restored.tar"], text=True, stderr=subprocess.DEVNULL)
    for name in BUCKETS:  # the data of a noncurrent version is a member with its ID
        assert any(version in members for key, version in wanted[name] if key in ("gone", "k")), name
    contents = subprocess.check_output(["tar", "-xOf", WORK + "/restored.tar"], stderr=subprocess.DEVNULL)
    equal(contents.count(b"later null"), len(NULL_KEYS))


globals()[sys.argv[1]]()
