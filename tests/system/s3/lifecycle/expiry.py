"""The steps of expiry.sh:  expiry.py STEP SECONDS-AHEAD ADDRESS OTHER-ADDRESS"""

import email.utils
import functools
import os
import pathlib
import sys
import time

from s3client import Client

DAY = 86400
ETAG = pathlib.Path(os.environ["WORK"], "etag")
now = time.time() + int(sys.argv[2])
s3, other = (functools.partial(Client(address).request, when=now) for address in sys.argv[3:5])

PLAIN_STAYING = ["big/small", "off/a", "old/limited/", "older", "slow/a", "tagged/none", "tagged/other"]
PLAIN_GOING = ["big/large", "dated/a", "old/a", "old/deep/er/b", "old/empty/", "tagged/both"]


def rule(condition, action, status="Enabled"):
    return f"<Rule><Status>{status}</Status><Filter>{condition}</Filter>{action}</Rule>"


def prefix(text):
    return f"<Prefix>{text}</Prefix>"


def days(count):
    return f"<Expiration><Days>{count}</Days></Expiration>"


def tag(key, value):
    return f"<Tag><Key>{key}</Key><Value>{value}</Value></Tag>"


def noncurrent(more=""):
    return f"<NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays>{more}</NoncurrentVersionExpiration>"


def set_rules(bucket, *rules):
    body = f"<LifecycleConfiguration>{''.join(rules)}</LifecycleConfiguration>"
    return s3("PUT", f"/{bucket}", {"lifecycle": ""}, body=body)


def keys(bucket):
    return s3("GET", f"/{bucket}").expect(200).texts("Key")


def history(bucket, key):
    """The contents of the versions, the newest first, with None for a delete marker."""
    listing = s3("GET", f"/{bucket}", {"versions": "", "prefix": key}).expect(200).xml
    return [None if item.tag == "DeleteMarker" else
            s3("GET", f"/{bucket}/{key}", {"versionId": item.findtext("VersionId")}).expect(200).body.decode()
            for item in listing if item.findtext("Key") == key]


def uploads():
    return sorted(s3("GET", "/plain", {"uploads": ""}).expect(200).texts("Upload/Key"))


def check_refusals():
    s3("GET", "/plain", {"lifecycle": ""}).expect(404, "NoSuchLifecycleConfiguration")
    for status, bad in [
            (400, rule("<Suffix>.tmp</Suffix>", days(1))),  # to ignore it would delete everything
            (400, rule("old/", days(1))),
            (400, rule(prefix("a") + prefix("b"), days(1))),
            (400, rule(prefix("a"), days(0))),
            (400, rule(prefix("a"), days(-1))),
            (400, rule(prefix("a"), "")),
            (400, rule(prefix("a"), "<Expiration><Date>2030-01-01T12:00:00Z</Date></Expiration>")),
            (501, rule(prefix("a"), days(9) + "<Transition><Days>1</Days></Transition>"))]:
        set_rules("plain", bad).expect(status)
    s3("GET", "/plain", {"lifecycle": ""}).expect(404)


def prepare_plain():
    date = time.strftime("%Y-%m-%dT00:00:00Z", time.gmtime(now + 5 * DAY))
    set_rules(
        "plain", rule(prefix("old/"), days(2)), rule(prefix("slow/"), days(30)),
        rule(prefix("off/"), days(1), "Disabled"),
        rule(prefix("dated/"), f"<Expiration><Date>{date}</Date></Expiration>"),
        rule(f"<And>{prefix('tagged/')}{tag('a', 'b c')}{tag('d', '')}</And>", days(1)),
        rule(f"<And>{prefix('big/')}<ObjectSizeGreaterThan>10</ObjectSizeGreaterThan></And>", days(1)),
        rule(prefix("up/"), "<AbortIncompleteMultipartUpload><DaysAfterInitiation>2"
             "</DaysAfterInitiation></AbortIncompleteMultipartUpload>")).expect(200)
    assert len(set(other("GET", "/plain", {"lifecycle": ""}).expect(200).texts("ID"))) == 7
    tags = {"tagged/both": "a=b%20c&d=&e=f", "tagged/other": "a=b&d="}
    for key in PLAIN_STAYING + PLAIN_GOING:
        body = "" if key.endswith("/") else "x" * (11 if key == "big/large" else 10)
        headers = {"x-amz-tagging": tags[key]} if key in tags else {}
        put = other("PUT", f"/plain/{key}", headers=headers, body=body).expect(200)
        announced = put.headers["x-amz-expiration"]
        assert (announced is not None) == (bool(body) and key in PLAIN_GOING + ["slow/a"]), key
    announced = s3("HEAD", "/plain/old/a").expect(200).headers["x-amz-expiration"]
    expiry = email.utils.parsedate_to_datetime(announced.split('"')[1]).timestamp()
    assert expiry % DAY == 0 and now + 2 * DAY < expiry <= time.time() + 3 * DAY, announced
    for key in "up/a", "elsewhere":
        s3("POST", f"/plain/{key}", {"uploads": ""}).expect(200)


def prepare():
    for bucket in "plain", "saved":
        s3("PUT", f"/{bucket}").expect(200)
    for bucket in "versions", "locked":
        s3("PUT", f"/{bucket}", headers={"x-amz-bucket-object-lock-enabled": "true"}).expect(200)
    check_refusals()
    prepare_plain()

    set_rules("saved", rule("", days(1))).expect(200)
    s3("PUT", "/saved/a", body="a").expect(200)
    other("DELETE", "/saved", {"lifecycle": ""}).expect(204)

    set_rules("versions", rule(prefix("current"), days(1)), rule(prefix("mounted"), days(1)),
              rule(prefix("moved/"), noncurrent()), rule(prefix("moved/expired"), days(1)),
              rule(prefix("back"), noncurrent()), rule(prefix("quiet/"), noncurrent()),
              rule(prefix("many"), noncurrent("<NewerNoncurrentVersions>1</NewerNoncurrentVersions>")),
              rule(prefix("gone"), noncurrent() + "<Expiration><ExpiredObjectDeleteMarker>true"
                   "</ExpiredObjectDeleteMarker></Expiration>")).expect(200)
    for key, count in ("current", 1), ("many", 4), ("gone", 1):
        for number in range(count):
            s3("PUT", f"/versions/{key}", body=str(number)).expect(200)
    for key in "moved/expired", "moved/k", "staged/expired", "staged/k", "back", "back2", "quiet/k":
        s3("PUT", f"/versions/{key}", body=key).expect(200)
    for _ in range(2):
        s3("DELETE", "/versions/gone").expect(204)

    set_rules("locked", rule("", noncurrent())).expect(200)
    for body, lock in ("ended", 3), ("lasts", 20), ("held", None), ("newest", 1):
        until = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(now + (lock or 0) * DAY))
        headers = {"x-amz-object-lock-mode": "GOVERNANCE", "x-amz-object-lock-retain-until-date": until}
        s3("PUT", "/locked/a", headers=headers if lock else {"x-amz-object-lock-legal-hold": "ON"},
           body=body).expect(200)


def untouched():
    assert keys("plain") == sorted(PLAIN_STAYING + PLAIN_GOING), keys("plain")
    assert uploads() == ["elsewhere", "up/a"]
    for upload in s3("GET", "/plain", {"uploads": ""}).expect(200).xml.findall("Upload"):
        query = {"uploadId": upload.findtext("UploadId"), "partNumber": 1}
        s3("PUT", f"/plain/{upload.findtext('Key')}", query, body="not idle").expect(200)
    assert history("versions", "many") == ["3", "2", "1", "0"]
    ETAG.write_text(s3("HEAD", "/versions/mounted").expect(200).headers["ETag"])
    ended = s3("GET", "/locked", {"versions": ""}).expect(200).texts("VersionId")[-1]
    s3("DELETE", "/locked/a", {"versionId": ended}).expect(403)


def replace_returned():
    s3("DELETE", "/versions/back2").expect(204)


def expired():
    found = [key for key in keys("plain") if key != "old/"]
    assert found == sorted(PLAIN_STAYING + ["old/copied"]), found
    assert s3("GET", "/plain", {"prefix": "old/d", "delimiter": "/"}).expect(200).texts("CommonPrefixes") == []
    assert uploads() == ["elsewhere"]
    assert keys("saved") == ["a"]
    assert history("versions", "current") == [None, "0"]
    assert history("versions", "many") == ["3", "2"]
    assert history("versions", "gone") == []
    etags = s3("GET", "/versions", {"versions": "", "prefix": "mounted"}).expect(200).texts("ETag")
    assert etags == [ETAG.read_text()], etags
    for key, wanted in [("moved/k", ["staged/k", None, "moved/k"]),
                        ("moved/expired", [None, "staged/expired", "moved/expired"]),
                        ("back", ["back", None, ""]),
                        ("back2", [None, "back2", ""]),
                        ("quiet/k", ["edited"])]:
        assert history("versions", key) == wanted, (key, history("versions", key))
    assert history("locked", "a") == ["newest", "held", "lasts"]


{"prepare": prepare, "untouched": untouched, "replace_returned": replace_returned,
 "expired": expired}[sys.argv[1]]()
