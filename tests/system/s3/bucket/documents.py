"""For documents.sh. Each valid document is spoilt in every way, at every one of its elements."""

import copy
import email.utils
import os
import time
import xml.etree.ElementTree as ElementTree

from common import Upload, equal, run, wait_for
from versioned import date_in, enable_lock

REPEATED = {"Rule", "Tag", "Grant", "CORSRule", "AllowedOrigin", "AllowedMethod", "AllowedHeader", "ExposeHeader",
            "Object", "Part"}
CHOICES = {"Status", "MfaDelete", "ObjectLockEnabled", "Mode", "Permission", "AllowedMethod", "Quiet"}
TAG = "<Tag><Key>k</Key><Value>v</Value></Tag>"
TAGGING = f"<Tagging><TagSet>{TAG}</TagSet></Tagging>"
CORS = ("<CORSConfiguration><CORSRule><ID>a</ID><AllowedOrigin>*</AllowedOrigin><AllowedMethod>GET</AllowedMethod>"
        "<AllowedHeader>*</AllowedHeader><ExposeHeader>ETag</ExposeHeader><MaxAgeSeconds>1</MaxAgeSeconds>"
        "</CORSRule></CORSConfiguration>")
ACL = ('<AccessControlPolicy xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance"><Owner><ID>toystore</ID></Owner>'
       '<AccessControlList><Grant><Grantee xsi:type="CanonicalUser"><ID>toystore</ID><DisplayName>me</DisplayName>'
       '</Grantee><Permission>FULL_CONTROL</Permission></Grant><Grant><Grantee xsi:type="Group">'
       "<URI>http://acs.amazonaws.com/groups/global/AllUsers</URI><Type>Group</Type></Grantee>"
       "<Permission>READ</Permission></Grant></AccessControlList></AccessControlPolicy>")
LIFECYCLE = (f"<LifecycleConfiguration><Rule><ID>a</ID><Status>Enabled</Status><Filter><And><Prefix>p</Prefix>{TAG}"
             "<ObjectSizeLessThan>9</ObjectSizeLessThan></And></Filter><Expiration><Days>9</Days></Expiration>"
             "<NoncurrentVersionExpiration><NoncurrentDays>9</NoncurrentDays></NoncurrentVersionExpiration>"
             "</Rule></LifecycleConfiguration>")


def spoilt(text, missing):
    """Yields (status, document). `missing` maps an element's name to children that toystore lacks."""
    original = ElementTree.fromstring(text)

    def changed(index, change):
        root = copy.deepcopy(original)
        change(list(root.iter())[index])
        return ElementTree.tostring(root)

    for index, element in enumerate(original.iter()):
        yield 400, changed(index, lambda it: setattr(it, "tag", "Future"))
        yield 400, changed(index, lambda it: ElementTree.SubElement(it, "Future"))
        yield 400, changed(index, lambda it: it.append(copy.deepcopy(it)))
        if len(element):
            yield 400, changed(index, lambda it: setattr(it, "text", "stray"))
            yield 400, changed(index, lambda it: setattr(it[-1], "tail", "stray"))
        for child in element:
            if child.tag not in REPEATED or element.tag == "ObjectLockConfiguration":
                yield 400, changed(index, lambda it: it.append(child))
        if element.tag in CHOICES:
            yield (501 if element.tag in ("MfaDelete", "Permission") else 400,
                   changed(index, lambda it: setattr(it, "text", "Future")))
        if element.attrib:
            yield 400, changed(index, lambda it: it.attrib.update(dict.fromkeys(it.attrib, "Future")))
        for child in missing.get(element.tag, []):
            yield 501, changed(index, lambda it: it.append(ElementTree.fromstring(child)))


def check(send, state, text, **missing):
    """Only the valid document changes what state() returns."""
    before = state()
    wrong = [(status, got, document) for status, document in spoilt(text, missing)
             if (got := send(document).status) != status]
    equal(wrong, [])
    equal(state(), before)
    assert send(text.replace("><", ">\n <")).status < 300, text
    assert state() != before, text


def check_setting(bucket, key, name, text, **missing):
    def state():
        response = bucket.get(key, query={name: ""}, via=0)
        return response.code or response.body

    check(lambda body: bucket.request("PUT", key, {name: ""}, body=body), state, text, **missing)


def test_versioning_and_locks(bucket):
    check_setting(bucket, "", "versioning",
                  "<VersioningConfiguration><Status>Enabled</Status><MfaDelete>Disabled</MfaDelete>"
                  "</VersioningConfiguration>",
                  VersioningConfiguration=["<ExcludeFolders>true</ExcludeFolders>",
                                           "<ExcludedPrefixes><Prefix>a</Prefix></ExcludedPrefixes>"])
    bucket.put("k").expect(200)
    check_setting(bucket, "", "object-lock",
                  "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule><DefaultRetention>"
                  "<Mode>GOVERNANCE</Mode><Days>1</Days></DefaultRetention></Rule></ObjectLockConfiguration>",
                  DefaultRetention=["<DefaultEventHold><Days>1</Days></DefaultEventHold>"])
    check_setting(bucket, "k", "retention",
                  f"<Retention><Mode>GOVERNANCE</Mode><RetainUntilDate>{date_in(3600)}</RetainUntilDate></Retention>",
                  Retention=["<EventHold>ON</EventHold>", "<EventHold>OFF</EventHold>",
                             "<EventHoldDuration><Years>1</Years></EventHoldDuration>"])
    check_setting(bucket, "k", "legal-hold", "<LegalHold><Status>ON</Status></LegalHold>")
    bucket.put("k", headers={"x-amz-object-lock-event-hold": "ON"}).expect(501)


def test_access_and_tags(bucket):
    bucket.put("k").expect(200)
    check_setting(bucket, "", "acl", ACL, Grantee=["<EmailAddress>a@example.com</EmailAddress>"])
    bucket.request("PUT", "", {"acl": ""}, body=ACL.replace("<URI>", "<ID>other</ID><URI>")).expect(400)
    bucket.request("PUT", "", {"acl": ""}, {"x-amz-acl": "Public-Read"}).expect(200)
    assert "READ" in bucket.get("", query={"acl": ""}, via=0).texts("Permission")
    check_setting(bucket, "", "cors", CORS)
    check_setting(bucket, "", "tagging", TAGGING)
    check_setting(bucket, "k", "tagging", TAGGING)


def test_cors_rules_of_an_earlier_release_stay_in_force(bucket):
    wait_for(lambda: os.path.isdir(bucket.path))
    os.setxattr(bucket.path, "user.s3.cors", CORS.replace("<ID>", "<ID>twice</ID><ID>").encode())
    equal(wait_for(lambda: bucket.get("", query={"cors": ""}, via=0).texts("ID")), ["twice", "a"])


def test_lifecycle(bucket):
    check_setting(bucket, "", "lifecycle", LIFECYCLE,
                  Rule=["<Transition><Days>1</Days></Transition>", "<NoncurrentVersionTransition/>",
                        "<DelMarkerExpiration/>"],
                  Expiration=["<ExpiredObjectAllVersions>true</ExpiredObjectAllVersions>"])


def test_uploads_announce_their_rules(bucket):
    rules = ("<LifecycleConfiguration><Rule><ID>up</ID><Status>Enabled</Status><Filter><Prefix>up/</Prefix></Filter>"
             "<Expiration><Days>9</Days></Expiration><AbortIncompleteMultipartUpload><DaysAfterInitiation>2"
             "</DaysAfterInitiation></AbortIncompleteMultipartUpload></Rule></LifecycleConfiguration>")
    for size in "varies_by_storage_class", "all_storage_classes_128K":
        headers = {"x-amz-transition-default-minimum-object-size": size}
        bucket.request("PUT", "", {"lifecycle": ""}, headers, rules).expect(200)
    start, upload = time.time(), Upload(bucket, "up/k")
    for response in bucket.request("POST", "up/k", {"uploads": ""}), upload.request("GET"):
        equal(response.headers["x-amz-abort-rule-id"], "up")
        date = email.utils.parsedate_to_datetime(response.headers["x-amz-abort-date"]).timestamp()
        assert start + 2 * 86400 < date <= time.time() + 3 * 86400
    equal(bucket.request("POST", "other", {"uploads": ""}).expect(200).headers["x-amz-abort-date"], None)
    upload.part(1, b"x").expect(200)
    for _ in range(2):
        assert 'rule-id="up"' in upload.complete().expect(200).headers["x-amz-expiration"]


def test_new_bucket(bucket):
    path = f"/{bucket.name}-new"
    check(lambda body: bucket.nodes[0].request("PUT", path, body=body),
          lambda: bucket.nodes[0].request("HEAD", path).status,
          "<CreateBucketConfiguration><LocationConstraint>EU</LocationConstraint></CreateBucketConfiguration>",
          CreateBucketConfiguration=["<Location/>", "<Bucket/>", f"<Tags>{TAG}</Tags>"])


def test_lists_of_keys_and_parts(bucket):
    enable_lock(bucket)
    put = bucket.put("k", b"x").expect(200).headers
    check(lambda body: bucket.request("POST", "", {"delete": ""}, body=body), lambda: bucket.listing(via=0),
          f"<Delete><Quiet>true</Quiet><Object><Key>k</Key><VersionId>{put['x-amz-version-id']}</VersionId>"
          f"<ETag>{put['ETag']}</ETag><Size>1</Size></Object></Delete>")

    upload = Upload(bucket, "k", {"x-amz-checksum-algorithm": "SHA1"})
    sha1 = upload.part(1, b"x").expect(200).headers["x-amz-checksum-sha1"]
    parts = (f"<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>{upload.etags[1]}</ETag><Size>1</Size>"
             f"<ChecksumSHA1>{sha1}</ChecksumSHA1></Part></CompleteMultipartUpload>")
    second_checksum = parts.replace("<Size>", "<ChecksumCRC32>AAAAAA==</ChecksumCRC32><Size>")
    upload.request("POST", body=second_checksum).expect(400, "InvalidPart")
    check(lambda body: upload.request("POST", body=body), lambda: bucket.listing(via=0), parts,
          Part=[f"<Checksum{name}>AAAA</Checksum{name}>"
                for name in ("MD5", "SHA512", "XXHASH3", "XXHASH64", "XXHASH128")])


run(globals())
