"""The steps of upkeep.sh. The first argument names one."""

import http.client
import itertools
import json
import os
import signal
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor

from common import MIB, Bucket, data, equal, node, read, wait_for, write
from versioned import date_in, delete, enable_lock, entries, get, history, latest, lock_headers, put, report

WORK = os.environ["WORK"]
SIZE = 64 << 10
bucket = Bucket("kept")


def run(*words):
    return subprocess.run(["toystore", "--node", "127.0.0.2", *words], capture_output=True, text=True)


def command(status, *words):
    done = run(*words)
    assert done.returncode == status, done
    return done.stdout + done.stderr


def stored_check(name):
    """Returns a figure of the nodes' own check, which is also the weekly one."""
    return json.loads(run("status", "--json").stdout)[name]


def create():
    wait_for(lambda: bucket.request("PUT", "").status == 200)
    enable_lock(bucket)


def one_version():
    create()
    put(bucket, "k", b"small")


def a_version_is_lost():
    (key, version), = history(bucket)
    line, = (line for line in command(1, "check").splitlines() if ": lost" in line)
    assert line.startswith(f"kept/k?versionId={version}: lost"), line
    equal(stored_check("check_lost"), 1)
    assert b"lost" in get(bucket, key, version).expect(503).body
    delete(bucket, key, version).expect(204)
    command(0, "check", "kept")
    loss, = wait_for(lambda: json.loads(run("losses", "--json").stdout)["losses"])
    equal(loss["paths"], ["kept/?versions"])
    command(0, "losses", "--acknowledge", str(loss["number"]))


def lock_of(version):
    headers = get(bucket, "k", version).expect(200).headers
    return [headers.get("x-amz-object-lock-" + name) for name in ("mode", "retain-until-date", "legal-hold")]


def change_lock(version, what, body):
    bucket.request("PUT", "k", {what: "", "versionId": version}, body=body).expect(200)


def three_versions():
    """One lock is extended, one is from the upload, and one is lifted."""
    ids = [put(bucket, "k", data(SIZE, 0), lock_headers("GOVERNANCE")),
           put(bucket, "k", data(SIZE, 1), lock_headers("COMPLIANCE")),
           put(bucket, "k", data(SIZE, 2), {"x-amz-object-lock-legal-hold": "ON"})]
    change_lock(ids[0], "retention",
                f"<Retention><Mode>GOVERNANCE</Mode><RetainUntilDate>{date_in(7200)}</RetainUntilDate></Retention>")
    change_lock(ids[0], "legal-hold", "<LegalHold><Status>ON</Status></LegalHold>")
    change_lock(ids[2], "legal-hold", "<LegalHold><Status>OFF</Status></LegalHold>")
    write(WORK + "/ids", json.dumps({version: lock_of(version) for version in ids}).encode())
    bucket.delete("k").expect(204)


def the_list_is_repaired():
    locks = json.loads(read(WORK + "/ids"))
    ids = list(locks)
    assert "not empty" in command(1, "rm", "kept")
    found = command(1, "check")
    assert f"kept/k?versionId={ids[0]}: unreachable" in found and "?versions" not in found, found
    equal(stored_check("check_unreachable"), 1)
    assert "is back" in command(0, "repair")
    equal(stored_check("check_unreachable"), 0)
    equal(history(bucket), [("k", "f" * 32, "marker")] + [("k", version) for version in reversed(ids)])
    equal({version: lock_of(version) for version in ids}, locks)
    delete(bucket, "k", ids[1]).expect(403)
    assert get(bucket, "k", ids[0]).body == data(SIZE, 0)


def write_until_killed(pid):
    """Twelve writers are in the middle of their requests when node 3 dies."""
    kept, count = {}, itertools.count()

    def writer(number):
        client, key = node(3), f"key{number}"
        try:
            for seed in itertools.count():
                version = put(bucket, key, data(SIZE, seed), via=client)
                if number % 3 == 0 and seed > 0:
                    delete(bucket, key, version, via=client).expect(204)
                else:
                    kept[f"{key} {version}"] = seed
                if number % 3 == 1:
                    bucket.delete(key, via=client).expect(204)
                if next(count) == 30:
                    os.kill(int(pid), signal.SIGKILL)
        except (OSError, http.client.HTTPException):
            pass

    with ThreadPoolExecutor(12) as pool:
        list(pool.map(writer, range(12)))
    write(WORK + "/kept", json.dumps(kept).encode())


def all_is_kept():
    equal(latest(bucket), bucket.listing())
    for name, seed in json.loads(read(WORK + "/kept")).items():
        assert get(bucket, *name.split()).expect(200).body == data(SIZE, seed)


def one_node_down():
    all_is_kept()
    ids = [put(bucket, "down", data(SIZE, seed)) for seed in range(3)]
    for version in ids[2], ids[0]:
        delete(bucket, "down", version, via=0).expect(204)
    equal(history(bucket, prefix="down"), [("down", ids[1])])
    assert bucket.get("down").body == data(SIZE, 1)


def leftovers_are_no_damage():
    found = wait_for(lambda: (found := json.loads(subprocess.run(
        ["toystore", "--node", "127.0.0.2", "check", "--json"], stdout=subprocess.PIPE).stdout))["complete"]
        and found["degraded"] == 0 and found, 120)
    equal(found["findings"], [])
    assert found["unfinished_versions"] > 0, "the kill has interrupted nothing"
    before = history(bucket)
    command(0, "repair")
    equal(history(bucket), before)
    equal(report("check")["unfinished_versions"], 0)
    equal(command(0, "ls").split(), ["kept/"])
    versions = sum(item.tag == "Version" for item in entries(bucket))
    usage = report("du", "kept")
    equal((usage["files"], usage["bytes"]), (versions, versions * SIZE))
    all_is_kept()


def set_clocks(ahead):
    write(WORK + "/next_clock", b"%d" % ahead)
    os.rename(WORK + "/next_clock", WORK + "/clock")


def a_year_later():
    version, ahead = put(bucket, "locked", data(SIZE), lock_headers("COMPLIANCE")), 365 * 86400
    set_clocks(ahead)
    response = wait_for(lambda: (response := node(1).request(
        "DELETE", "/kept/locked", {"versionId": version}, when=time.time() + ahead)).code != "RequestTimeTooSkewed"
        and response)
    assert b"object lock" in response.expect(403).body
    set_clocks(0)
    wait_for(lambda: get(bucket, "locked", version, via=0).status == 200)


def full_disk():
    create()
    locked = put(bucket, "k", data(MIB), lock_headers("COMPLIANCE"))
    spare = [put(bucket, "spare", data(MIB, seed)) for seed in (1, 2)]
    spare += [put(bucket, "spare", b"") for _ in range(40)]  # so that its list is no small record
    filler = os.open(WORK + "/d1/filler", os.O_CREAT | os.O_WRONLY)
    disk = os.fstatvfs(filler)
    os.posix_fallocate(filler, 0, disk.f_bavail * disk.f_frsize - 6 * MIB)
    wait_for(lambda: bucket.put("probe", data(MIB)).status == 507)
    bucket.put("k", data(8 * MIB)).expect(507, "InsufficientStorage")
    delete(bucket, "k", locked, via=0).expect(403)
    for version in spare:
        delete(bucket, "spare", version, via=0).expect(204)
    equal(history(bucket, via=0, prefix="spare") + history(bucket, via=0, prefix="k"), [("k", locked)])
    assert get(bucket, "k", locked, via=0).body == data(MIB)


globals()[sys.argv[1]](*sys.argv[2:])
