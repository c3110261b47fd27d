"""Compares S3 buckets with the files bucket-NAME.json of a release's sample (see witness_sample.sh).

    bucket_sample.py ADDRESS record BUCKET       prints the bucket in the form of those files
    bucket_sample.py ADDRESS same BUCKET FILE    the bucket has every value that the file has
    bucket_sample.py ADDRESS copy BUCKET FILE    likewise, except for what a backup or a mirror does not carry over
    bucket_sample.py ADDRESS limits BUCKET...    the sample's object locks and access keys still refuse what they did
    bucket_sample.py ADDRESS directory-locks BUCKET...    likewise, for the locks on directory objects
    bucket_sample.py ADDRESS listings BUCKET FILE         each query in the file gives the pages that follow it there
    bucket_sample.py ADDRESS continues BUCKET MARKER      a listing continues behind this deleted version of "report"
"""
import json
import sys
import xml.etree.ElementTree as ElementTree
from typing import Any
from urllib.parse import parse_qsl

from json_covers import missing
from s3client import Client, sha256

RECORDED_HEADERS = ("content-type", "etag", "last-modified", "x-amz-checksum-", "x-amz-expiration", "x-amz-meta-",
                    "x-amz-object-lock-", "x-amz-version-id")
Record = dict[str, Any]


def connect(address: str, key: str) -> Client:
    return Client(address, f"{key}-key", f"{key}-key-for-tests")


def as_json(element: ElementTree.Element) -> Any:
    """Returns the text of a leaf, or else the lists of the children by their names."""
    if len(element) == 0:
        return element.text or ""
    return {child.tag: [as_json(same) for same in element.findall(child.tag)] for child in element}


def fetch(client: Client, path: str, query: dict[str, str], headers: dict[str, str] | None = None) -> Any:
    """Returns the XML document as JSON, or None if the bucket or object has no such setting."""
    response = client.request("GET", path, query=query, headers=headers)
    return None if response.status in (400, 404) else as_json(response.expect(200).xml)


def record_version(client: Client, bucket: str, listed: Record) -> Record:
    path, version = f"/{bucket}/{listed['Key'][0]}", {"versionId": listed["VersionId"][0]}
    got = client.request("GET", path, query=version, headers={"x-amz-checksum-mode": "ENABLED"}).expect(200)
    return listed | {
        "sha256": sha256(got.body),
        "headers": {name.lower(): value for name, value in got.headers.items()
                    if name.lower().startswith(RECORDED_HEADERS)},
        "tags": fetch(client, path, version | {"tagging": ""}),
        "attributes": fetch(client, path, version | {"attributes": ""},
                            {"x-amz-object-attributes": "Checksum,ObjectParts,ObjectSize"}),
    }


def record(client: Client, bucket: str) -> Record:
    path = "/" + bucket
    listing = fetch(client, path, {"versions": ""})
    markers = listing.get("DeleteMarker", [])
    versions = [record_version(client, bucket, listed) for listed in listing.get("Version", [])]
    current = client.request("GET", path, query={"list-type": "2"}).expect(200).texts("Contents/Key")
    settings = {name: fetch(client, path, {name: ""}) for name in ("versioning", "object-lock", "lifecycle")}
    return settings | {"markers": markers, "versions": versions, "counts": [len(markers), len(versions)],
                       "current": " ".join(current)}


def reduce_to_copied(original: Record) -> None:
    """A copy may have its lifecycle rules disabled, and its delete markers have their own times."""
    del original["lifecycle"]
    for version in original["versions"]:
        version["headers"].pop("x-amz-expiration", None)
    for marker in original["markers"]:
        del marker["LastModified"]


def reduce_times(bucket: Record) -> None:
    """The release listed whole seconds, and gave the marker for a removed file the time of the version below it."""
    for listed in bucket["versions"] + bucket["markers"]:
        time = listed.pop("LastModified", None)
        if time and listed["VersionId"] != ["f" * 32]:
            listed["LastModified"] = time[0].partition(".")[0]


def check_locks(address: str, bucket: str) -> None:
    admin, bypass = connect(address, "admin"), connect(address, "bypass")
    versions = fetch(admin, "/" + bucket, {"versions": ""})["Version"]
    for name, status_with_bypass in ("compliance", 403), ("hold", 403), ("governance", 204):
        oldest = [version["VersionId"][0] for version in versions if version["Key"] == [name]][-1]
        for client, status in (admin, 403), (bypass, status_with_bypass):
            client.request("DELETE", f"/{bucket}/{name}", query={"versionId": oldest},
                           headers={"x-amz-bypass-governance-retention": "true"}).expect(status)


def check_keys(address: str) -> None:
    for key, method, path, status in [
        ("append", "PUT", "/vault/appended", 403),
        ("append", "DELETE", "/vault/appended", 403),
        ("append", "GET", "/sums/full", 403),
        ("append", "PUT", "/vault/new", 200),
        ("append", "DELETE", "/vault/locks/one", 204),
        ("several", "GET", "/sums/sha1-100", 200),
        ("several", "GET", "/versions/shared/parts", 200),
        ("several", "GET", "/versions/report", 403),
        ("several", "GET", "/vault/appended", 403),
    ]:
        connect(address, key).request(method, path, body=b"new" if method == "PUT" else b"").expect(status)
    created = connect(address, "admin").request("HEAD", "/vault/new").expect(200)
    assert created.headers["x-amz-object-lock-mode"] == "GOVERNANCE", "the default retention is gone"


def check_directory_locks(address: str, bucket: str) -> None:
    admin, bypass = connect(address, "admin"), connect(address, "bypass")
    for name, status_with_bypass in ("compliance/", 403), ("governance/", 204), ("hidden/", 403), ("from-mount", 403):
        for client, status in (admin, 403), (bypass, status_with_bypass):
            client.request("DELETE", f"/{bucket}/{name}", query={"versionId": "null"},
                           headers={"x-amz-bypass-governance-retention": "true"}).expect(status)


def list_pages(client: Client, bucket: str, query: dict[str, str]) -> list[str]:
    pages = []
    while True:
        page = client.request("GET", "/" + bucket, query=query | {"list-type": "2"}).expect(200)
        pages.append(" ".join(page.texts("Contents/Key") + page.texts("CommonPrefixes/Prefix")))
        if page.texts("IsTruncated") != ["true"]:
            return pages
        query = query | {"continuation-token": page.texts("NextContinuationToken")[0]}


def check_listings(address: str, bucket: str, path: str) -> None:
    with open(path, encoding="utf-8") as file:
        for query, pages in json.load(file).items():
            assert list_pages(connect(address, "admin"), bucket, dict(parse_qsl(query))) == pages, query


def check_marker(address: str, bucket: str, marker: str) -> None:
    admin = connect(address, "admin")
    query = {"versions": "", "prefix": "report", "key-marker": "report", "version-id-marker": marker}
    bodies = [admin.request("GET", f"/{bucket}/report", query={"versionId": version["VersionId"][0]}).body
              for version in fetch(admin, "/" + bucket, query)["Version"]]
    assert bodies == [b"version 2\n", b"version 1\n", b"version 0\n"], bodies


def main(address: str, mode: str, *arguments: str) -> str | None:
    if mode == "limits":
        for bucket in arguments:
            check_locks(address, bucket)
        check_keys(address)
        return None
    if mode == "directory-locks":
        for bucket in arguments:
            check_directory_locks(address, bucket)
        return None
    if mode == "listings":
        return check_listings(address, *arguments)
    if mode == "continues":
        return check_marker(address, *arguments)
    found = record(connect(address, "admin"), arguments[0])
    if mode == "record":
        json.dump(found, sys.stdout)
        return None
    with open(arguments[1], encoding="utf-8") as file:
        expected = json.load(file)
    if mode == "copy":
        reduce_to_copied(expected)
    reduce_times(expected)
    reduce_times(found)
    gone = missing(expected, found, with_values=True)
    return "missing: " + ", ".join(gone) if gone else None


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
