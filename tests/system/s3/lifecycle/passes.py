"""For the tests that lib.sh runs: moves the clocks of the node and the mount, and waits for lifecycle passes.

toystore() of common.py keeps the clock that the test began with.
"""

import os
import pathlib
import subprocess
import time

from common import node, toystore, wait_for

DAY = 86400
CLOCK = pathlib.Path(os.environ["WORK"], "clock")
client = node(1)


def ahead_s():
    return int(CLOCK.read_text())


def s3(method, path, query=None, headers=None, body=b""):
    return client.request(method, path, query, headers, body, when=time.time() + ahead_s())


def create(bucket, action, condition="", versioned=False):
    s3("PUT", f"/{bucket}", headers={"x-amz-bucket-object-lock-enabled": "true"} if versioned else {}).expect(200)
    rule = f"<Rule><Status>Enabled</Status><Filter>{condition}</Filter>{action}</Rule>"
    s3("PUT", f"/{bucket}", {"lifecycle": ""},
       body=f"<LifecycleConfiguration>{rule}</LifecycleConfiguration>").expect(200)


def expiration(days):
    return f"<Expiration><Days>{days}</Days></Expiration>"


def noncurrent(days):
    return f"<NoncurrentVersionExpiration><NoncurrentDays>{days}</NoncurrentDays></NoncurrentVersionExpiration>"


def summaries():
    """Maps the date of each pass to its summary."""
    lines = (line.split(maxsplit=5) for line in toystore("log").decode().splitlines())
    return {words[1][:10]: words[5] for words in lines if words[4:5] == ["lifecycle"]}


def confirm():
    command = [*os.environ["AHEAD"].split(), "toystore", "--node", "127.0.0.2", "clock", "--confirm"]
    return subprocess.run(command, capture_output=True).returncode == 0


def next_pass(days):
    """Moves the clocks to 01:00 UTC, that many days later. Returns the summary of that day's pass."""
    then = (int(time.time() + ahead_s()) // DAY + days) * DAY + 3600
    CLOCK.with_suffix(".new").write_text(str(then - int(time.time())))
    CLOCK.with_suffix(".new").rename(CLOCK)
    wait_for(confirm)
    date = time.strftime("%Y-%m-%d", time.gmtime(then))
    return wait_for(lambda: time.sleep(0.5) or summaries().get(date), 300)
