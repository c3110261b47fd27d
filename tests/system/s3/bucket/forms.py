"""forms.py WORK ADDRESS: uploads from HTML forms into the bucket "site"; see buckets.sh."""
import hashlib
import json
import pathlib
import random
import sys
import time

from s3client import Client, b64

admin, browser = Client(sys.argv[2]), Client(sys.argv[2], anonymous=True)
inside, reader = (Client(sys.argv[2], key["access_key"], key["secret_key"])
                  for key in (json.loads(pathlib.Path(sys.argv[1], name).read_text()) for name in ("inside.json", "reader.json")))
END = b"--edge--\r\n"


def part(name, value, parameters=""):
    return f'--edge\r\nContent-Disposition: form-data; name="{name}"{parameters}\r\n\r\n'.encode() + value + b"\r\n"


def post(fields=None, data=b"data", *, signer=admin, version=4, conditions=(), seconds=3600, forged=None, end=END):
    """The policy allows `fields` and any key below inside/. `forged` is applied after signing."""
    fields = {"key": "inside/${filename}", **(fields or {})}
    credentials = signer.form_credentials(version)
    exact = [{name: value} for name, value in {"bucket": "site", **credentials, **fields}.items() if name != "key"]
    policy = {"expiration": time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(time.time() + seconds)),
              "conditions": [*exact, ["starts-with", "$key", "inside"], *conditions]}
    fields = {**fields, **signer.sign_form(credentials, json.dumps(policy)), **(forged or {})}
    body = b"".join(part(name, value.encode()) for name, value in fields.items())
    body += part("file", data, '; filename="C:\\dir\\a b.txt"') + part("submit", b"Upload") + end
    return browser.request("POST", "/site", body=body,
                           headers={"Content-Type": "multipart/form-data; boundary=edge", "Origin": "https://app.example"})


def stored():
    return admin.request("GET", "/site", {"prefix": "inside"}).expect(200).texts("Key")


large = random.Random(1).randbytes(1 << 20) + b"\r\n--edg" * 100000
post(seconds=-3600).expect(403, "AccessDenied")
post(forged={"x-amz-signature": "0" * 64}).expect(403, "SignatureDoesNotMatch")
for forged in {"key": "elsewhere"}, {"Content-Type": "text/html"}, {"bucket": "other"}:
    post(forged=forged).expect(403, "AccessDenied")
post({"key": "inside/../escape"}).expect(400)
post({"key": "inside/directory/"}).expect(409, "PathConflict")
post({"key": "inside-not"}, signer=inside).expect(403)
post(signer=reader).expect(403)
post(forged={"Content-Type": "image/png, text/html"}, conditions=[["starts-with", "$Content-Type", "image/"]]).expect(403)
post(conditions=[["unknown", "$key", ""]]).expect(400, "InvalidPolicyDocument")
post(conditions=[["content-length-range", 5, 9]]).expect(400, "EntityTooSmall")
post(data=large, conditions=[["content-length-range", 0, len(large) - 1]]).expect(400, "EntityTooLarge")
post({"Content-MD5": b64(hashlib.md5(b"other").digest())}).expect(400, "BadDigest")
post(forged={"x-amz-checksum-sha1": b64(hashlib.sha1(b"other").digest())}).expect(400, "BadDigest")
post(data=large, end=b"").expect(400, "MalformedPOSTRequest")
post(end=part("file", b"second") + END).expect(400, "MalformedPOSTRequest")
post(forged={"x-ignore-padding": "x" * 70000}).expect(400, "MalformedPOSTRequest")
post({"tagging": "<Tagging><TagSet/><TagSet/></Tagging>"}).expect(400, "MalformedXML")
for unsupported in {"x-amz-server-side-encryption": "AES256"}, {"acl": "public-read"}:
    post(unsupported).expect(501)
browser.request("POST", "/site", headers={"Content-Type": "multipart/form-data; boundary=edge"},
                body=part("key", b"inside/unsigned") + part("file", b"") + END).expect(403)
assert stored() == []

rule = "<AllowedOrigin>*</AllowedOrigin><AllowedMethod>POST</AllowedMethod>"
admin.request("PUT", "/site", {"cors": ""}, body=f"<CORSConfiguration><CORSRule>{rule}</CORSRule></CORSConfiguration>").expect(200)
admin.request("PUT", "/site", {"lifecycle": ""}, body="<LifecycleConfiguration><Rule><ID>all</ID><Status>Enabled</Status>"
              "<Expiration><Days>9</Days></Expiration></Rule></LifecycleConfiguration>").expect(200)
fields = {"Content-Type": "image/png", "x-amz-meta-by": "form", "x-amz-checksum-sha256": b64(hashlib.sha256(large).digest()),
          "tagging": "<Tagging><TagSet><Tag><Key>k</Key><Value>v</Value></Tag></TagSet></Tagging>"}
answer = post(fields, large, signer=inside, conditions=[["content-length-range", len(large), len(large)]]).expect(204)
got = admin.request("GET", "/site/inside/a b.txt").expect(200)
assert got.body == large and (got.headers["Content-Type"], got.headers["x-amz-meta-by"]) == ("image/png", "form")
assert answer.headers["ETag"] == got.headers["ETag"] == f'"{hashlib.md5(large).hexdigest()}"'
assert answer.headers["Access-Control-Allow-Origin"] == "*" and 'rule-id="all"' in answer.headers["x-amz-expiration"]
assert admin.request("GET", "/site/inside/a b.txt", {"tagging": ""}).expect(200).texts("Value") == ["v"]

created = post({"key": "inside/<empty>", "success_action_status": "201"}, b"", version=2).expect(201)
assert created.texts("Key") == ["inside/<empty>"] and created.texts("Location")[0].endswith("/site/inside/%3Cempty%3E")
post(forged={"x-amz-checksum-sha1": b64(hashlib.sha1(b"data").digest())}).expect(204)
location = post({"success_action_redirect": "https://app.example/done?x=1#top"}).expect(303).headers["Location"]
assert location == f"https://app.example/done?x=1&bucket=site&key=inside%2Fa%20b.txt&etag=%22{hashlib.md5(b'data').hexdigest()}%22#top"
assert stored() == ["inside/<empty>", "inside/a b.txt"]
