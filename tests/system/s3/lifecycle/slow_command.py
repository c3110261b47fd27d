"""For slow_command.sh. The cluster's clock is 40 days ahead of the commands'."""

import io
import json
import os
import subprocess
import tarfile
import time

from common import MOUNT, equal, toystore, wait_for
from passes import DAY, ahead_s, create, expiration, next_pass, noncurrent, s3

COMMAND = ["toystore", "--node", "127.0.0.2"]
REFRESH_S = 10  # a connection asks for the cluster's time this often


def send_file(pipe, name):
    member = tarfile.TarInfo(name)
    member.size = 1 << 20  # more than the pipe holds
    pipe.write(member.tobuf() + bytes(member.size))
    pipe.flush()


def archive(name):
    stream = io.BytesIO()
    send_file(stream, name)
    return stream.getvalue() + bytes(1024)


s3("PUT", "/logs").expect(200)
create("docs", noncurrent(30), versioned=True)
replaced = s3("PUT", "/docs/report", body=b"from S3").expect(200).headers["x-amz-version-id"]
toystore("put", "logs/undeleted", "x")
toystore("put", "source/mirrored", "x")
toystore("snapshot", "before")
toystore("rm", "logs/undeleted")

# This command has connected before the clocks move.
with subprocess.Popen([*COMMAND, "restore", "-", "logs/stream"], stdin=subprocess.PIPE) as restore:
    send_file(restore.stdin, "early")
    connected = time.monotonic()
    next_pass(40)
    wait_for(lambda: time.monotonic() > connected + REFRESH_S)
    send_file(restore.stdin, "late")
    restore.stdin.write(bytes(1024))
equal(restore.returncode, 0)

create("logs", expiration(30))
toystore("put", "logs/put", "x")
toystore("put", "docs/report", "from the command")
toystore("undelete", "--at", "before", "logs/undeleted")
subprocess.run([*COMMAND, "restore", "-", "logs"], input=archive("restored"), check=True)
toystore("mirror", "source", "--state", os.environ["WORK"] + "/state", "--", *COMMAND, "receive", "logs/mirror")

clock = json.loads(toystore("clock", "--json"))
assert abs(clock["clock_s"] - time.time()) < 60, "toystore clock hides this machine's clock"
assert subprocess.run([*COMMAND, "clock", "--confirm"], capture_output=True).returncode == 1

KEYS = ["mirror/mirrored", "put", "restored", "stream/late", "undeleted"]
for key in KEYS:
    assert os.stat(f"{MOUNT}/logs/{key}").st_ctime > time.time() + ahead_s() - DAY / 2, key
next_pass(30)
for key in KEYS:
    s3("HEAD", f"/logs/{key}").expect(200)
s3("HEAD", "/docs/report", {"versionId": replaced}).expect(200)
next_pass(1)
for key in KEYS:
    s3("HEAD", f"/logs/{key}").expect(404)
s3("HEAD", "/docs/report", {"versionId": replaced}).expect(404)
