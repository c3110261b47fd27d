"""For pass_cost.sh."""

import os
import re
import urllib.request

from common import equal, read, toystore
from passes import create, next_pass, noncurrent, s3

SMALL, LARGE = 100, 800
METRICS = "http://127.0.0.2:8001/.toystore/metrics"
TAG = "<Tag><Key>kind</Key><Value>old</Value></Tag>"
TAGGED = {"x-amz-tagging": "kind=old"}
HELD = {"x-amz-object-lock-legal-hold": "ON"}


def counters():
    """The node's requests so far, and the bytes that it has written."""
    written = re.search(rb"wchar: (\d+)", read(f"/proc/{os.environ['NODE_PID']}/io"))
    requests = re.search(rb"(?m)^toystore_rpc_calls_total (\d+)", urllib.request.urlopen(METRICS).read())
    return int(requests[1]), int(written[1])


def count_versions(bucket):
    return len(s3("GET", f"/{bucket}", {"versions": ""}).expect(200).texts("VersionId"))


def run_pass():
    before = counters()
    summary = next_pass(3)
    return [after - earlier for after, earlier in zip(counters(), before)], summary


def measure(name, count, condition, headers_of, expired, locked):
    """Returns the cost of a pass over one key with `count` noncurrent versions."""
    bucket = f"{name}-{count}"
    create(bucket, noncurrent(1), condition, versioned=True)
    for number in range(count + 1):
        s3("PUT", f"/{bucket}/key", headers=headers_of(number), body=b"x").expect(200)
    # A pass that changes nothing is repeated, because the node may still be freeing the lists that the PUTs replaced.
    cost, summary = min(run_pass() for _ in range(1 if expired else 4))
    print(f"{bucket}: {cost[0]} requests, {cost[1]} bytes; {summary}", flush=True)
    assert f" {expired} old versions" in summary and (not locked or f"kept {locked} locked" in summary)
    equal(count_versions(bucket), count + 1 - expired)
    s3("DELETE", f"/{bucket}", {"lifecycle": ""}).expect(204)
    return cost


def mixed(number):
    return [TAGGED, {}, {**TAGGED, **HELD}, HELD][number % 4]


toystore("config", "history", "off")  # a snapshot would add bytes to whichever pass it falls into
small, large = (measure("locked", count, "", lambda _: HELD, 0, count) for count in (SMALL, LARGE))
assert large[0] - small[0] < (LARGE - SMALL) / 2, "locked versions cost a request each"
for name, condition, headers_of, share in ("expired", "", lambda _: {}, 1), ("tagged", TAG, mixed, 4):
    small, large = (measure(name, count, condition, headers_of, count // share, share > 1 and count // share)
                    for count in (SMALL, LARGE))
    for what, few, many in zip(("requests", "bytes"), small, large):
        assert many < 2 * few * LARGE / SMALL, f"{name}: the {what} grow faster than the versions"
