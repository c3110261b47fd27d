"""For requests.sh:  request_checks.py ADDRESS PID WORK.  A mount serves HTTPS at port 9443."""

import hashlib
import os
import random
import re
import socket
import ssl
import sys
import time
import urllib.request
import zlib

from s3client import UNSIGNED, Client, aws_chunked, b64, finish, sha256

address, pid, work = sys.argv[1:]
client, anonymous = Client(address), Client(address, anonymous=True)
DATA = random.Random(1).randbytes(1500001)
SIGNED_CHUNKS = "STREAMING-AWS4-HMAC-SHA256-PAYLOAD"


def get(key):
    return client.request("GET", "/bucket/" + key).expect(200).body


def signatures():
    key = "/bucket/a b+c%2F?&=ü~'()"
    client.request("PUT", key, body="one").expect(200)
    assert os.path.exists(f"{work}/m{key}")
    Client(address, region="mars-1").request("GET", key).expect(200)
    Client(address, "NOBODY").request("GET", key).expect(403, "InvalidAccessKeyId")
    Client(address, None, "wrong").request("GET", key).expect(403, "SignatureDoesNotMatch")
    for method, path in ("GET", key), ("PUT", key), ("DELETE", key), ("GET", "/"), ("PUT", "/new"):
        anonymous.request(method, path).expect(403, "AccessDenied")
    for skew in -1200, 1200:
        client.request("GET", key, when=time.time() + skew).expect(403, "RequestTimeTooSkewed")
    for header in "AWS4-HMAC-SHA256 Credential=", "Basic eDp5", "AWS4-HMAC-SHA256 ,,=,":
        anonymous.request("GET", key, headers={"authorization": header}).expect(400)

    rule = "<AllowedOrigin>*</AllowedOrigin><AllowedMethod>PUT</AllowedMethod>"
    cors = f"<CORSConfiguration><CORSRule>{rule}</CORSRule></CORSConfiguration>"
    client.request("PUT", "/bucket", {"cors": ""}, body=cors).expect(200)
    for presign in client.presign, client.presign_v2:
        anonymous.send("PUT", presign("PUT", key), body=b"two").expect(200)
        assert anonymous.send("GET", presign("GET", key)).expect(200).body == b"two"
        anonymous.send("DELETE", presign("GET", key)).expect(403, "SignatureDoesNotMatch")
        anonymous.send("GET", presign("GET", key) + "&tagging").expect(403, "SignatureDoesNotMatch")
        upload = presign("PUT", "/bucket/copy")
        preflight = {"origin": "http://example.org", "access-control-request-method": "PUT"}
        anonymous.send("OPTIONS", upload, preflight).expect(200)
        anonymous.send("PUT", upload, {"x-amz-copy-source": "bucket/secret"}).expect(403)
        anonymous.send("PUT", upload + "&x-amz-copy-source=bucket/secret").expect(403)
    anonymous.send("GET", client.presign("GET", key, when=time.time() - 700)).expect(403)
    anonymous.send("GET", client.presign("GET", key, expires=604801)).expect(403)
    anonymous.send("GET", client.presign_v2("GET", key, expires=-5)).expect(403)


def put_in_form(sender, form, data, damage=lambda body: body):
    crc = b64(zlib.crc32(data).to_bytes(4, "big"))
    headers = {"sha256": {}, "crc32": {"x-amz-checksum-crc32": crc},
               "md5": {"content-md5": b64(hashlib.md5(data).digest())}}.get(form)
    payload = sha256(data) if form == "sha256" else UNSIGNED
    trailer = "x-amz-checksum-crc32:" + crc if form.endswith("TRAILER") else None
    if headers is None:
        payload = form
        headers = {"content-encoding": "aws-chunked", "x-amz-decoded-content-length": len(data)}
        headers.update({"x-amz-trailer": "x-amz-checksum-crc32"} if trailer else {})
    target, headers, signer = sender.sign("PUT", "/bucket/payload", None, headers, payload)
    body = data
    if payload == form:
        body = aws_chunked(data, signer=signer if "HMAC" in form else None, trailer=trailer)
    body = damage(body)
    response = sender.send("PUT", target, headers, iter([body]) if "UNSIGNED" in form else body)
    if response.status == 200 and (trailer or form == "crc32"):
        assert response.headers["x-amz-checksum-crc32"] == crc
    return response


def flip(body):
    at = len(body) // 2
    return body[:at] + bytes([body[at] ^ 1]) + body[at + 1:]


def payloads():
    secure = Client("127.0.0.1:9443", tls=ssl.create_default_context(cafile=f"{work}/ca.pem"))
    forms = {"sha256": (400, "XAmzContentSHA256Mismatch"), "md5": (400, "BadDigest"),
             "crc32": (400, "BadDigest"), "STREAMING-UNSIGNED-PAYLOAD-TRAILER": (400, "BadDigest"),
             SIGNED_CHUNKS: (403, "SignatureDoesNotMatch"),
             SIGNED_CHUNKS + "-TRAILER": (403, "SignatureDoesNotMatch")}
    for number, (form, refusal) in enumerate(forms.items()):
        sender = secure if "UNSIGNED" in form else client
        for data in b"", DATA[number:2000], DATA[number:]:
            response = put_in_form(sender, form, data).expect(200)
            assert response.headers["ETag"] == f'"{hashlib.md5(data).hexdigest()}"'
            if data:
                put_in_form(sender, form, data[::-1], flip).expect(*refusal)
                put_in_form(sender, form, data[::-1], lambda body: body[:-200]).expect(400)
            response = sender.request("GET", "/bucket/payload").expect(200)
            assert response.body == data and "Content-Encoding" not in response.headers

    before = get("payload")
    target, headers, _ = client.sign("PUT", "/bucket/payload")
    upload = client.begin("PUT", target, {**headers, "content-length": 2 * len(DATA)})
    upload.send(DATA)
    upload.close()
    wait_for_metric('toystore_s3_requests_total{operation="PutObject",status="0"} 1')
    assert get("payload") == before


def unsupported_features():
    for name in ("website", "encryption", "replication", "logging",
                 "notification", "publicAccessBlock", "ownershipControls"):
        for method in "GET", "PUT", "DELETE":
            client.request(method, "/bucket", {name: ""}).expect(501, "NotImplemented")
    client.request("PUT", "/bucket/kept", body="kept").expect(200)
    for query in {"restore": ""}, {"select": ""}:
        for method in "GET", "PUT", "POST", "DELETE":
            client.request(method, "/bucket/kept", query, body="<a/>").expect(501)
    for name, value in {
            "x-amz-server-side-encryption": "AES256",
            "x-amz-server-side-encryption-customer-key": "a2V5", "x-amz-grant-read": "id=x",
            "x-amz-storage-class": "GLACIER", "x-amz-website-redirect-location": "/",
            "x-amz-write-offset-bytes": "4", "content-range": "bytes 0-0/4",
            "x-amz-checksum-xxhash64": "AAAAAAAAAAA=", "x-amz-security-token": "t"}.items():
        client.request("PUT", "/bucket/kept", headers={name: value}, body="x").expect(501)
        target = client.presign("PUT", "/bucket/kept", {name: value})
        anonymous.send("PUT", target, body=b"x").expect(501)
    anonymous.request("GET", "/bucket/kept", headers={"authorization": "AWS a:b"}).expect(501)
    client.request("PATCH", "/bucket/kept").expect(405)
    assert get("kept") == b"kept"


def peak_memory():
    with open(f"/proc/{pid}/status") as status:
        return int(re.search(r"VmHWM:\s*(\d+)", status.read())[1]) << 10


def announce(sender, method, path, query, size, more=None):
    """The response to headers whose body is never sent."""
    target, headers, _ = sender.sign(method, path, query, more)
    return finish(sender.begin(method, target, {**headers, "content-length": size}))


def limits():
    delete = {"delete": ""}
    announce(client, "PUT", "/bucket/huge", None, (5 << 30) + 1).expect(400, "EntityTooLarge")
    announce(client, "POST", "/bucket", delete, (7 << 20) + 1).expect(400, "MaxMessageLengthExceeded")
    announce(client, "PUT", "/bucket", {"cors": ""}, (1 << 20) + 1).expect(400, "MaxMessageLengthExceeded")
    announce(client, "PUT", "/absent/key", None, 1 << 30).expect(404, "NoSuchBucket")
    announce(anonymous, "PUT", "/bucket/key", None, 1 << 30).expect(403)
    announce(client, "PUT", "/absent/key", None, 5, {"expect": "100-continue"}).expect(404)
    target, headers, _ = client.sign("PUT", "/bucket/key")
    finish(client.begin("PUT", target, headers)).expect(411, "MissingContentLength")

    # A client that sends all of its body before it reads still gets the answer.
    before = peak_memory()
    client.request("PUT", "/absent/key", body=bytes(30 << 20), payload=UNSIGNED).expect(404)
    target, headers, _ = client.sign("POST", "/bucket", delete)
    client.send("POST", target, headers, iter([b" " * (8 << 20)])).expect(400)
    try:
        client.send("POST", target, headers, iter([b" " * (1 << 20)] * 2000))
        raise AssertionError("an endless document was read to its end")
    except ConnectionError:
        pass
    with open(f"/proc/{pid}/exe", "rb") as program:
        keeps_freed_memory = re.search(rb"__[at]san_init", program.read())
    assert keeps_freed_memory or peak_memory() - before < 24 << 20

    for document in ('<!DOCTYPE a [<!ENTITY e "kept">]><Delete><Object><Key>&e;</Key></Object></Delete>',
                     "<Delete>" * 100000, "<Delete><Object><Key>kept</Key></Object>", ""):
        client.request("POST", "/bucket", delete, body=document).expect(400, "MalformedXML")
    client.request("GET", "/bucket/kept", headers={"x-large": "x" * 40000}).expect(400)
    client.request("GET", "/bucket/kept", {f"x-{n}": "" for n in range(500)}).expect(400)
    for path in (b"/bucket/a//b", b"/bucket/../x", b"/bucket/%2e%2e/x", b"/bucket/a/.", b"/bucket/a%00",
                 b"/bucket/%ff", b"/bucket/%z", b"/bucket/" + b"a" * 256, b"/bucket/" + b"a/" * 512 + b"a",
                 b"/.toystore/x", b"/../x", b"//bucket/x"):
        response = client.request("PUT", path, body="x").expect(400)
        assert response.xml.findtext("RequestId") == response.headers["x-amz-request-id"]
    with socket.create_connection(address.split(":"), timeout=60) as raw:
        raw.sendall(b"PUT /bucket/kept HTTP/1.1\r\nHost: x\r\nContent-Length: 1\r\nContent-Length: 2\r\n\r\n")
        assert raw.recv(100).startswith(b"HTTP/1.1 400")
    assert get("kept") == b"kept"


def text_stays_text():
    response = client.request("GET", "/bucket/<a>&\x01").expect(404, "NoSuchKey")
    assert response.xml.findtext("Key") == "<a>&\ufffd"
    query = {"response-content-disposition": "x\r\nSet-Cookie: a=b"}
    assert "Set-Cookie" not in client.request("GET", "/bucket/kept", query).headers


def host_names():
    host = {"host": "bucket.S3.example.org:9000"}
    client.request("PUT", "/dir/hosted", headers=host, body="hosted").expect(200)
    assert get("dir/hosted") == b"hosted"
    assert "dir/hosted" in client.request("GET", "/", headers=host).expect(200).texts("Key")
    for name in "s3.example.org", "buckets3.example.org", "proxy.example.net":
        client.request("GET", "/bucket/dir/hosted", headers={"host": name}).expect(200)


def metrics():
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(
            "http://127.0.0.1:8001/.toystore/metrics", timeout=60) as page:
        return page.read().decode().splitlines()


def wait_for_metric(line):
    deadline = time.monotonic() + 60
    while line not in metrics():
        assert time.monotonic() < deadline, f"no metric {line}"
        time.sleep(0.1)


def requests_are_counted():
    for _ in range(3):
        client.request("HEAD", "/bucket/absent").expect(404)
    wait_for_metric('toystore_s3_requests_total{operation="HeadObject",status="404"} 3')
    wait_for_metric('toystore_s3_request_seconds_count{operation="HeadObject"} 3')
    values = dict(line.rsplit(" ", 1) for line in metrics() if line.startswith("toystore_s3_"))
    assert int(values["toystore_s3_received_bytes_total"]) > 5 * len(DATA)
    assert int(values["toystore_s3_sent_bytes_total"]) > 5 * len(DATA)
    assert values["toystore_s3_request_failures_total"] == "0"


for check in (signatures, payloads, unsupported_features, limits, text_stays_text, host_names,
              requests_are_counted):
    check()
