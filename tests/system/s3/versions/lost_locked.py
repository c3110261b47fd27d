"""The steps of lost_locked.sh. The first argument names one."""

import json
import os
import subprocess
import sys
import time

from common import Bucket, data, equal, wait_for
from versioned import enable_lock, history, lock_headers, put

WORK = os.environ["WORK"]
NEAR, FAR = ["toystore", "--node", "127.0.0.2"], ["toystore", "--node", "127.0.0.3"]
MIRROR = ["mirror", "kept", "--state", WORK + "/state", "--", *FAR, "receive", "kept"]
SIZE = 64 << 10
bucket = Bucket("kept")


def run(*words, site=NEAR):
    return subprocess.run([*site, *words], capture_output=True, errors="replace")


def command(status, *words, site=NEAR):
    done = run(*words, site=site)
    assert done.returncode == status, done
    return done.stdout + done.stderr


def increment():
    return ["backup", f"{WORK}/chain/{time.time_ns()}.tar", "--index", WORK + "/index"]


def add_one():
    put(bucket, "k", data(SIZE, len(history(bucket, via=0))), lock_headers("COMPLIANCE"))


def copy_one_and_add_one():
    os.mkdir(WORK + "/chain")
    wait_for(lambda: bucket.request("PUT", "").status == 200)
    enable_lock(bucket)
    add_one()
    command(0, *MIRROR)
    command(0, *increment())
    add_one()


def is_well_once_acknowledged():
    run("losses", "--acknowledge", str(json.loads(run("losses", "--json").stdout)["last"]))
    return run("status").returncode == 0


def the_loss_ends():
    versions = [version for _, version in history(bucket, via=0)]
    command(1, "backup", WORK + "/full.tar", "kept")
    command(1, *MIRROR)
    command(1, "repair")
    wait_for(lambda: run("losses").returncode == 1)
    wait_for(is_well_once_acknowledged)

    command(0, "backup", WORK + "/full.tar")
    lacking = subprocess.check_output(["tar", "-xOf", WORK + "/full.tar", ".toystore/lost"], text=True)
    equal(lacking.split("\0")[:-1], sorted(["kept/k"] + ["kept/k?versionId=" + version for version in versions]))
    assert "lacks kept/k?versionId=" in command(0, "restore", WORK + "/full.tar", "full", site=FAR)
    said = command(0, *increment())
    assert versions[0] in said and versions[-1] not in said, said
    assert versions[0] in command(0, *MIRROR)
    command(0, "restore", WORK + "/chain", "chain", site=FAR)
    for copy in "kept", "chain/kept":
        equal(subprocess.check_output([*FAR, "get", copy + "/k"]), data(SIZE, 0))
        equal(json.loads(command(0, "du", copy, "--json", site=FAR))["files"], 1)
    command(0, "status")


def a_check_finds_the_loss():
    _, version = history(bucket, via=0)[1]
    assert version in command(1, "backup", WORK + "/full.tar", "kept")
    command(1, "check")
    wait_for(lambda: run("losses").returncode == 1)
    command(1, "backup", WORK + "/full.tar", "kept")
    wait_for(is_well_once_acknowledged)
    assert version + ": left out" in command(0, "backup", WORK + "/full.tar")
    command(0, *MIRROR)


def copy_a_long_list():
    for _ in range(800):
        put(bucket, "many", b"small")
    command(0, *MIRROR)
    command(0, *increment())


def the_loss_of_the_list_ends():
    run("repair")
    wait_for(lambda: run("losses").returncode == 1)
    wait_for(is_well_once_acknowledged)
    assert "kept/many: its list of versions is lost" in command(0, *MIRROR)
    assert "kept/many?versions: left out" in command(0, *increment())
    command(0, "restore", WORK + "/chain", "again", site=FAR)
    for copy in "kept", "again/kept":
        command(0, "backup", WORK + "/far.tar", copy, site=FAR)
        members = subprocess.check_output(["tar", "-tf", WORK + "/far.tar"], stderr=subprocess.DEVNULL)
        assert len(members.splitlines()) >= 800, copy


globals()[sys.argv[1]]()
