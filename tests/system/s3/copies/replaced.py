"""A bucket that takes the name of a restore's target gets none of the archived versions."""

import os
import subprocess
import time

from buckets import Bucket
from sites import near, says

SIZE = 4 << 20  # more than a restore reads ahead

source, successor = Bucket(near, "source"), Bucket(near, "target")
source.s3("PUT", headers={"x-amz-bucket-object-lock-enabled": "true"}).expect(200)
source.retain("a", source.put("a", "locked"), 10)
source.put("a", "current")
source.put("large", os.urandom(SIZE))
near.run("backup", "source.tar", "source")

with open("source.tar", "rb") as archive, \
        subprocess.Popen([*near.command, "restore", "-", "target"], stdin=subprocess.PIPE,
                         stderr=subprocess.PIPE) as restore:
    assert restore.stdin
    restore.stdin.write(archive.read(SIZE - 1000))
    restore.stdin.flush()
    while not os.path.exists("m/target/a"):
        assert restore.poll() is None
        time.sleep(0.01)
    os.rename("m/target", "m/renamed")
    successor.s3("PUT").expect(200)
    said = restore.communicate(archive.read())[1].decode()
assert successor.listed() == [], successor.listed()
assert restore.returncode == 1
says(said, "was replaced during the restore")
