"""scanned.py ADDRESS...: succeeds if the S3 listings of all these nodes use the index in name order."""
import http.client
import re
import sys

from s3client import Client


def scanned_entries(client):
    link = http.client.HTTPConnection(client.address.split(":")[0], 8001, timeout=120)
    link.request("GET", "/.toystore/metrics")
    return int(re.search(rb"^toystore_s3_scanned_entries_total (\d+)", link.getresponse().read(), re.M)[1])


def uses_index(client):
    """Without the index, a listing reads the entries that its prefix excludes."""
    client.request("PUT", "/probe")
    client.request("PUT", "/probe/a").expect(200)
    before = scanned_entries(client)
    client.request("GET", "/probe", {"prefix": "b"}).expect(200)
    return scanned_entries(client) == before


if __name__ == "__main__":
    sys.exit(not all(uses_index(Client(address)) for address in sys.argv[1:]))
