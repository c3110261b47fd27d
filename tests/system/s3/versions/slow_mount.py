"""For mounted_versions.sh: the mount WORK/slow has a clock that is days behind."""

import os

from common import equal, run, wait_for, write
from versioned import enable_lock, moment, put, state_at


def test_a_slow_clock_backdates_no_change(bucket):
    enable_lock(bucket)
    for key in "overwritten", "removed":
        put(bucket, key, b"good")
    good, slow = moment(), f"{os.environ['WORK']}/slow/{bucket.name}"
    for name in "overwritten", "planted":
        write(f"{slow}/{name}", b"evil")
    os.unlink(slow + "/removed")
    assert os.stat(slow + "/planted").st_ctime < good - 86400
    equal([state_at(bucket, good).get(key) for key in ("overwritten", "removed")], [b"good"] * 2)
    wait_for(lambda: "planted" not in state_at(bucket, good))  # once the mount has noted its clock


run(globals())
