"""Versioned buckets for the tests of backups and mirrors."""

import hashlib
import os
import time

RULES = ("<LifecycleConfiguration><Rule><ID>r</ID><Status>Enabled</Status><Filter/>"
         "<Expiration><Days>30</Days></Expiration></Rule></LifecycleConfiguration>")
BYPASS = {"x-amz-bypass-governance-retention": "true"}
LARGE = 300000


def in_days(count):
    return time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(time.time() + count * 86400))


class Bucket:
    def __init__(self, site, name):
        self.site, self.name = site, name

    def s3(self, method, key="", query=None, headers=None, body=b""):
        return self.site.s3(method, f"/{self.name}/{key}".rstrip("/"), query, headers, body)

    def put(self, key, body, headers=None):
        return self.s3("PUT", key, None, headers, body).expect(200).headers["x-amz-version-id"]

    def delete(self, key, version=None):
        self.s3("DELETE", key, {"versionId": version} if version else None, BYPASS).expect(204)

    def retain(self, key, version, days, mode="GOVERNANCE"):
        body = f"<Retention><Mode>{mode}</Mode><RetainUntilDate>{in_days(days)}</RetainUntilDate></Retention>"
        self.s3("PUT", key, {"retention": "", "versionId": version}, BYPASS, body).expect(200)

    def hold(self, key, version, status):
        self.s3("PUT", key, {"legal-hold": "", "versionId": version}, BYPASS,
                f"<LegalHold><Status>{status}</Status></LegalHold>").expect(200)

    def set_versioning(self, status):
        self.s3("PUT", "", {"versioning": ""}, body=f"<VersioningConfiguration><Status>{status}"
                "</Status></VersioningConfiguration>").expect(200)

    def listed(self):
        listing = self.s3("GET", "", {"versions": ""}).expect(200).xml
        return [(item.findtext("Key"), item.findtext("VersionId"), item.tag, item.findtext("IsLatest"))
                for item in listing if item.findtext("VersionId") and not item.findtext("Key").endswith("/")]

    def state(self):
        """All that S3 shows of the versions, in their order."""
        result = []
        for key, version, kind, latest in self.listed():
            details = None
            if kind == "Version":
                got = self.s3("GET", key, {"versionId": version}).expect(200)
                tags = self.s3("GET", key, {"tagging": "", "versionId": version}).expect(200)
                details = (hashlib.md5(got.body).hexdigest(), got.headers["ETag"], tags.texts("Value"),
                           got.headers["Last-Modified"],
                           sorted((name, value) for name, value in got.headers.items()
                                  if name.startswith(("x-amz-meta", "x-amz-object-lock"))))
            result.append((key, version, latest, details))
        return result

    def settings(self):
        answers = [self.s3("GET", "", {name: ""}) for name in ("versioning", "object-lock")]
        return [answer.body if answer.status == 200 else answer.code for answer in answers]

    def rule_states(self):
        return self.s3("GET", "", {"lifecycle": ""}).expect(200).texts("Status")

    def empty(self):
        for key, version, _, _ in reversed(self.listed()):
            self.delete(key, version)


def equal(copy, original):
    have, want = copy.state(), original.state()
    assert have == want, f"{copy.name} has\n" + "\n".join(map(str, have)) + "\nnot\n" + "\n".join(map(str, want))
    assert copy.settings() == original.settings(), (copy.settings(), original.settings())


def make_history(site, name):
    """Returns a bucket with object lock and every kind of history, and some of its version IDs."""
    bucket, ids = Bucket(site, name), {}
    bucket.s3("PUT").expect(200)
    bucket.put("early", "from before versioning")
    bucket.put("untouched", "never versioned")
    bucket.set_versioning("Enabled")
    bucket.s3("PUT", "", {"object-lock": ""}, body="<ObjectLockConfiguration><ObjectLockEnabled>Enabled"
              "</ObjectLockEnabled></ObjectLockConfiguration>").expect(200)
    bucket.s3("PUT", "", {"lifecycle": ""}, body=RULES).expect(200)
    bucket.put("early", "versioned")
    ids["old"] = bucket.put("a", "old", {"x-amz-meta-m": "1", "x-amz-tagging": "t=old"})
    ids["large"] = bucket.put("a", os.urandom(LARGE))
    ids["newest"] = bucket.put("a", os.urandom(LARGE))
    bucket.put("empty", "")
    bucket.put("deleted", "under a marker")
    bucket.delete("deleted")
    bucket.put("was/directory", b"below a name that is a file now" * 2000)
    bucket.delete("was/directory")
    bucket.put("was", "a file")
    for lock in "retained", "held":
        ids[lock] = bucket.put("vault/ä b", lock)
    bucket.retain("vault/ä b", ids["retained"], 10)
    bucket.hold("vault/ä b", ids["held"], "ON")
    return bucket, ids


def change_history(bucket, ids):
    """Changes that no lock forbids. Some of them alter no file."""
    bucket.delete("a", ids["newest"])
    bucket.s3("PUT", "a", {"tagging": "", "versionId": ids["old"]}, body="<Tagging><TagSet><Tag><Key>t</Key>"
              "<Value>new</Value></Tag></TagSet></Tagging>").expect(200)
    bucket.retain("vault/ä b", ids["retained"], 20)
    bucket.put("untouched", "versioned at last")
    bucket.put("early", "a third one")
    bucket.delete("empty")
    for key, version, _, _ in reversed(bucket.listed()):
        if key == "deleted":
            bucket.delete(key, version)


def weaken_locks(bucket, ids):
    bucket.hold("vault/ä b", ids["held"], "OFF")
    bucket.delete("vault/ä b", ids["retained"])
