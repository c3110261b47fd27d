"""What the tests of versions share."""

import json
import time
from datetime import datetime, timezone

from common import Bucket, node, toystore

BYPASS = {"x-amz-bypass-governance-retention": "true"}
IMPLIED = "f" * 32  # the ID of the marker for a file that a mount has removed


def set_versioning(bucket, status="Enabled"):
    body = f"<VersioningConfiguration><Status>{status}</Status></VersioningConfiguration>"
    return bucket.request("PUT", "", {"versioning": ""}, body=body)


def enable_lock(bucket, rule=""):
    set_versioning(bucket).expect(200)
    body = f"<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled>{rule}</ObjectLockConfiguration>"
    bucket.request("PUT", "", {"object-lock": ""}, body=body).expect(200)


def date_in(seconds):
    return time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(time.time() + seconds))


def lock_headers(mode, seconds=3600):
    return {"x-amz-object-lock-mode": mode, "x-amz-object-lock-retain-until-date": date_in(seconds)}


def new_client(name, *options):
    key = dict(line.split("=", 1) for line in toystore("key", "add", name, *options).decode().splitlines()
               if line.startswith("AWS_"))
    return node(1, access_key=key["AWS_ACCESS_KEY_ID"], secret_key=key["AWS_SECRET_ACCESS_KEY"])


def retain(bucket, key, mode, date, headers=None, via=0):
    parts = f"<Mode>{mode}</Mode><RetainUntilDate>{date}</RetainUntilDate>" if mode else ""
    return bucket.request("PUT", key, {"retention": ""}, headers, f"<Retention>{parts}</Retention>", via)


def hold(bucket, key, status, via=0):
    return bucket.request("PUT", key, {"legal-hold": ""}, BYPASS, f"<LegalHold><Status>{status}</Status></LegalHold>",
                          via)


def tag(bucket, key, value, query=None, via=0):
    body = f"<Tagging><TagSet><Tag><Key>k</Key><Value>{value}</Value></Tag></TagSet></Tagging>"
    return bucket.request("PUT", key, {"tagging": "", **(query or {})}, body=body, via=via)


def tags(bucket, key):
    return bucket.get(key, query={"tagging": ""}).expect(200).texts("Value")


def put(bucket, key, body=b"", headers=None, via=0):
    """Returns the new version's ID."""
    return bucket.put(key, body, headers, via).expect(200).headers["x-amz-version-id"]


def get(bucket, key, version, via=1):
    return bucket.get(key, query={"versionId": version}, via=via)


def delete(bucket, key, version, headers=None, via=2):
    return bucket.request("DELETE", key, {"versionId": version}, headers, via=via)


def entries(bucket, via=1, **query):
    """Yields the elements of all pages of ListObjectVersions."""
    marker = {}
    while True:
        page = bucket.request("GET", "", {"versions": "", **query, **marker}, via=via).expect(200).xml
        yield from (item for item in page if item.tag in ("Version", "DeleteMarker", "CommonPrefixes"))
        if page.findtext("IsTruncated") != "true":
            return
        marker = {"key-marker": page.findtext("NextKeyMarker"),
                  "version-id-marker": page.findtext("NextVersionIdMarker")}


def history(bucket, via=1, **query):
    """Returns (key, ID) for each version, (key, ID, "marker") for each marker, and each common prefix."""
    return [item.findtext("Prefix") or
            (item.findtext("Key"), item.findtext("VersionId")) + (("marker",) if item.tag == "DeleteMarker" else ())
            for item in entries(bucket, via, **query)]


def times(bucket):
    """Maps (key, ID) to the listed time, in the order of the listing."""
    return {(item.findtext("Key"), item.findtext("VersionId")):
            datetime.strptime(item.findtext("LastModified"), "%Y-%m-%dT%H:%M:%S.%fZ")
            .replace(tzinfo=timezone.utc).timestamp() for item in entries(bucket)}


def state_at(bucket, moment):
    """Returns the objects that a restore to that time gives."""
    state = {}
    for (key, version), added in times(bucket).items():
        if added <= moment and key not in state:
            found = get(bucket, key, version)
            state[key] = None if found.status == 405 else found.expect(200).body
    return {key: body for key, body in state.items() if body is not None}


def moment():
    """Returns a time in a millisecond in which nothing changes."""
    time.sleep(0.02)
    now = time.time()
    time.sleep(0.02)
    return now


def latest(bucket, via=1):
    """What Bucket.listing() must return, by ListObjectVersions."""
    return {item.findtext("Key"): item.findtext("ETag") for item in entries(bucket, via)
            if item.tag == "Version" and item.findtext("IsLatest") == "true"}


def report(*words):
    return json.loads(toystore(*words, "--json"))


def versioned(name=None):
    bucket = Bucket(name)
    if name:
        bucket.request("PUT", "").expect(200)
    set_versioning(bucket).expect(200)
    return bucket
