"""listing_cost.py MOUNT ADDRESS: see listing_cost.sh."""
import concurrent.futures
import os
import sys

from s3client import Client
from scanned import scanned_entries

mount, address = sys.argv[1:]
client = Client(address)
GROUPS, SMALL, LARGE = "abc", 40, 200  # the keys of a group, like "b-0012"
VERSIONING = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"

# A query, the keys or common prefixes of its page, and the most entries that it may read in one directory.
PAGES = [({"prefix": "b-001"}, [f"b-{number:04}" for number in range(10, 20)], 10),
         ({"prefix": "b-x"}, [], 0),
         ({"prefix": "b" * 300}, [], 0),
         ({"max-keys": 2}, ["a-0000", "a-0001"], 3),
         ({"marker": "b-0020", "max-keys": 2}, ["b-0021", "b-0022"], 3),
         ({"marker": "b-0020" + "x" * 900, "max-keys": 1}, ["b-0021"], 2),
         ({"marker": "d"}, [], 0),
         ({"delimiter": "-"}, ["a-", "b-", "c-"], 3 * 32),
         ({"delimiter": "-", "marker": "a-", "max-keys": 1}, ["b-"], 3)]
OPERATIONS = [({}, "marker"), ({"list-type": 2}, "start-after"), ({"versions": ""}, "key-marker")]


def fill(bucket, size, is_versioned):
    def put_group(group):
        writer = Client(address)
        for number in range(size):
            writer.request("PUT", f"/{bucket}/{group}-{number:04}").expect(200)

    client.request("PUT", f"/{bucket}").expect(200)
    if is_versioned:
        client.request("PUT", f"/{bucket}", {"versioning": ""}, body=VERSIONING).expect(200)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        list(pool.map(put_group, GROUPS))


def check(bucket, query, wanted, most):
    before = scanned_entries(client)
    page = client.request("GET", f"/{bucket}", query).expect(200)
    cost = scanned_entries(client) - before
    assert page.texts("Key") + page.texts("CommonPrefixes/Prefix") == wanted, (bucket, query, page.body)
    assert cost <= most, f"{bucket} with {query}: {cost} entries instead of {most}"


for is_versioned in False, True:
    for size in SMALL, LARGE:
        bucket = f"bucket-{size}-{is_versioned:d}"
        fill(bucket, size, is_versioned)
        for selector, marker_name in OPERATIONS:
            directories = 2 if is_versioned and "versions" in selector else 1  # the version lists have their own
            for query, wanted, most in PAGES:
                query = {marker_name if name == "marker" else name: value for name, value in query.items()}
                check(bucket, {**selector, **query}, wanted, directories * most)

# Entries that are no keys are read, but they do not end a page.
for number in range(100):
    os.symlink("nowhere", f"{mount}/{bucket}/b-0020-{number}")
check(bucket, {"marker": "b-0020", "max-keys": 2}, ["b-0021", "b-0022"], 2 * 103)
