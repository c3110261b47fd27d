"""For locked_directories.sh."""

import time

from common import equal, wait_for
from passes import DAY, create, next_pass, noncurrent, s3


def listed():
    listing = s3("GET", "/vault", {"versions": ""}).expect(200).xml
    return [(item.findtext("Key"), item.tag) for item in listing if item.tag in ("Version", "DeleteMarker")]


create("vault", noncurrent(5), versioned=True)
for key, days in ("current/", 1), ("deleted/", 1), ("implicit/", 1), ("locked/", 100):
    until = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(time.time() + days * DAY))
    lock = {"x-amz-object-lock-mode": "COMPLIANCE", "x-amz-object-lock-retain-until-date": until}
    wait_for(lambda: s3("PUT", f"/vault/{key}", headers=lock).status == 200)
s3("PUT", "/vault/implicit/file").expect(200)
for key in "deleted/", "implicit/", "locked/":
    s3("DELETE", f"/vault/{key}").expect(204)
before = listed()
equal(len(before), 8)

next_pass(3)
equal(listed(), before)
summary = next_pass(4)
assert " 2 old versions" in summary and "kept 1 locked version" in summary, summary
equal(listed(), [item for item in before if item[0] not in ("deleted/", "implicit/")])
