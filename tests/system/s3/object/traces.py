"""The states that uploads and copies pass through; see traces.sh."""

import os
import re

from common import MIB, data, equal, read, run


def states(response, operation):
    log = read(os.environ["WORK"] + "/n1.log").decode()
    return " ".join(re.findall(rf"{operation} {response.headers['x-amz-request-id']} \w+/\S+: \w+ -> (\w+)", log))


def test_upload(bucket):
    response = bucket.put("a", b"x").expect(200)
    equal(states(response, "s3_put"), "QUOTA TRANSFER PUBLISH")
    equal(states(response, "s3_transfer"), "RECEIVE DIGEST WRITE FINISH")
    equal(states(response, "s3_writer"), "BUCKET SETTINGS INSTALL END")


def test_a_large_copy_reads_no_data(bucket):
    for size, wanted in (0, "OPEN FINISH"), (1, "OPEN RECHECK READ DIGEST WRITE FINISH"), (MIB, "OPEN SHARE FINISH"):
        bucket.put("a", data(size)).expect(200)
        response = bucket.put("b", headers={"x-amz-copy-source": f"/{bucket.name}/a"}).expect(200)
        equal(states(response, "s3_transfer"), wanted)


def test_only_a_failed_installation_is_pruned(bucket):
    response = bucket.put("d/a", b"x", {"If-Match": "*"}).expect(404, "NoSuchKey")
    equal(states(response, "s3_writer"), "BUCKET SETTINGS INSPECT END")
    bucket.put("d/a", b"x").expect(200)
    response = bucket.put("d/a", b"y", {"If-None-Match": "*"}).expect(412, "PreconditionFailed")
    equal(states(response, "s3_writer"), "BUCKET SETTINGS INSTALL INSPECT PRUNE END")


run(globals())
