"""A small S3 client for the system tests, which can also send what real clients never would.

    client = Client("127.0.0.2:9000")       # keys from AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY
    client.request("PUT", "/photos/a b", body=b"hi", headers={"x-amz-meta-k": "v"}).expect(200)
    client.request("GET", "/photos", query={"list-type": "2"}).expect(200).texts("Key")
    client.request("GET", "/photos/none").expect(404, "NoSuchKey")

As a program:  s3client.py HOST:PORT METHOD PATH[?QUERY] [NAME:VALUE ...] [@FILE]
prints the body, or the status and error code of a failure, which also sets the exit status.
"""

import base64
import calendar
import hashlib
import hmac
import http.client
import os
import sys
import time
import urllib.parse
import xml.etree.ElementTree as ElementTree

ALGORITHM = "AWS4-HMAC-SHA256"
UNSIGNED = "UNSIGNED-PAYLOAD"


def sha256(data):
    return hashlib.sha256(data).hexdigest()


def b64(data):
    return base64.b64encode(data).decode()


def quote(text, safe=""):
    return urllib.parse.quote(text, safe=safe, errors="surrogateescape")


def query_text(query):
    return "&".join(f"{k}={v}" for k, v in sorted((quote(k), quote(str(v))) for k, v in query.items()))


class Response:
    def __init__(self, what, raw):
        self.what, self.status, self.headers, self.body = what, raw.status, raw.headers, raw.read()

    @property
    def xml(self):
        """The document, without namespaces."""
        root = ElementTree.fromstring(self.body)
        for element in root.iter():
            element.tag = element.tag.rpartition("}")[2]
        return root

    def texts(self, name):
        """The texts of all elements with this name or path, at any depth."""
        return [element.text or "" for element in self.xml.findall(".//" + name)]

    @property
    def code(self):
        """The error code, also of an error that follows an early 200; or None."""
        is_error = self.headers["Content-Type"] == "application/xml" and b"<Error><Code>" in self.body
        return self.xml.findtext("Code") if is_error else None

    def expect(self, status, code=None):
        if self.status != status or (code is not None and self.code != code):
            raise AssertionError(f"{self.what}: wanted {status} {code or ''}, "
                                 f"got {self.status} {self.body[:600]!r}")
        return self


class Signer:
    """SigV4 for one request. Its chunks and trailer continue the chain of signatures."""

    def __init__(self, secret_key, region, when):
        self.time = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime(when))
        self.scope = f"{self.time[:8]}/{region}/s3/aws4_request"
        self.key = ("AWS4" + secret_key).encode()
        for part in self.scope.split("/"):
            self.key = hmac.digest(self.key, part.encode(), "sha256")
        self.previous = None

    def sign(self, text):
        self.previous = hmac.digest(self.key, text.encode(), "sha256").hex()
        return self.previous

    def chain(self, suffix, *lines):
        return self.sign("\n".join([ALGORITHM + suffix, self.time, self.scope, *lines]))

    def request(self, method, path, query, headers, payload):
        names = sorted(headers)
        lines = [method, path, query_text(query)]
        lines += [f"{name}:{' '.join(headers[name].split())}" for name in names]
        lines += ["", ";".join(names), payload]
        return self.chain("", sha256("\n".join(lines).encode(errors="surrogateescape")))

    def chunk(self, data):
        return self.chain("-PAYLOAD", self.previous, sha256(b""), sha256(data))

    def trailer(self, line):
        return self.chain("-TRAILER", self.previous, sha256(line.encode() + b"\n"))


def aws_chunked(body, size=65536, signer=None, trailer=None):
    """The framed body. `trailer` is a line NAME:VALUE."""
    framed = []
    for data in [body[at:at + size] for at in range(0, len(body), size)] + [b""]:
        extension = f";chunk-signature={signer.chunk(data)}" if signer else ""
        framed.append(f"{len(data):x}{extension}\r\n".encode() + (data + b"\r\n" if data else b""))
    if trailer:
        framed.append(trailer.encode() + b"\r\n")
    if trailer and signer:
        framed.append(f"x-amz-trailer-signature:{signer.trailer(trailer)}\r\n".encode())
    return b"".join(framed) + b"\r\n"


class Client:
    """Keeps one connection, so use one Client for each thread."""

    def __init__(self, address, access_key=None, secret_key=None, *, anonymous=False,
                 region="us-east-1", tls=None, timeout=120):
        self.address, self.region, self.tls, self.timeout = address, region, tls, timeout
        self.access_key = None if anonymous else access_key or os.environ["AWS_ACCESS_KEY_ID"]
        self.secret_key = None if anonymous else secret_key or os.environ["AWS_SECRET_ACCESS_KEY"]
        self.connection, self.used = None, 0

    def connect(self):
        if self.tls:
            return http.client.HTTPSConnection(self.address, timeout=self.timeout, context=self.tls)
        return http.client.HTTPConnection(self.address, timeout=self.timeout)

    def close(self):
        if self.connection:
            self.connection.close()
        self.connection = None

    def sign(self, method, path, query=None, headers=None, payload=UNSIGNED, when=None):
        """Returns the target, the headers and the Signer. A str `path` is percent-encoded, and
        bytes are sent as they are."""
        path = path.decode() if isinstance(path, bytes) else quote(path, "/")
        query = query or {}
        headers = {"host": self.address, **{k.lower(): str(v) for k, v in (headers or {}).items()}}
        signer = None
        if self.access_key:
            signer = Signer(self.secret_key, self.region, when)
            headers = {"x-amz-date": signer.time, "x-amz-content-sha256": payload, **headers}
            signature = signer.request(method, path, query, headers, headers["x-amz-content-sha256"])
            headers["authorization"] = (f"{ALGORITHM} Credential={self.access_key}/{signer.scope}, "
                                        f"SignedHeaders={';'.join(sorted(headers))}, "
                                        f"Signature={signature}")
        return path + ("?" + query_text(query) if query else ""), headers, signer

    def begin(self, method, target, headers):
        """Sends only the headers, on a new connection. Continue with its send() and finish()."""
        connection = self.connect()
        connection.putrequest(method, target, skip_host="host" in headers, skip_accept_encoding=True)
        for name, value in headers.items():
            connection.putheader(name, str(value).encode(errors="surrogateescape"))
        connection.endheaders()
        return connection

    def send(self, method, target, headers=None, body=b""):
        """Sends a request as it is, without signing it. An iterator is sent chunked."""
        headers = {k: v.encode(errors="surrogateescape") for k, v in (headers or {}).items()}
        if self.connection is None or time.monotonic() - self.used > 30:
            self.close()
            self.connection = self.connect()
        try:
            self.connection.request(method, target, body or None, headers)
            return Response(f"{method} {target[:200]}", self.connection.getresponse())
        except BaseException:
            self.close()
            raise
        finally:
            self.used = time.monotonic()

    def request(self, method, path, query=None, headers=None, body=b"", payload=None, when=None):
        """`payload` is the value of x-amz-content-sha256; by default the hash of the body."""
        body = body.encode() if isinstance(body, str) else body
        target, headers, _ = self.sign(method, path, query, headers, payload or sha256(body), when)
        return self.send(method, target, headers, body)

    def presign(self, method, path, query=None, headers=None, expires=600, when=None):
        """A target for send(), signed with SigV4. `headers` must be sent with it."""
        signer, path = Signer(self.secret_key, self.region, when), quote(path, "/")
        headers = {"host": self.address, **(headers or {})}
        query = {**(query or {}), "X-Amz-Algorithm": ALGORITHM, "X-Amz-Date": signer.time,
                 "X-Amz-Credential": f"{self.access_key}/{signer.scope}", "X-Amz-Expires": expires,
                 "X-Amz-SignedHeaders": ";".join(sorted(headers))}
        signature = signer.request(method, path, query, headers, UNSIGNED)
        return f"{path}?{query_text(query)}&X-Amz-Signature={signature}"

    def presign_v2(self, method, path, expires=600):
        until, path = int(time.time()) + expires, quote(path, "/")
        mac = hmac.digest(self.secret_key.encode(), f"{method}\n\n\n{until}\n{path}".encode(), "sha1")
        return path + "?" + query_text(
            {"AWSAccessKeyId": self.access_key, "Expires": until, "Signature": b64(mac)})

    def form_credentials(self, version=4):
        """The fields of a POST form that its policy must mention, for SigV4."""
        signer = Signer(self.secret_key, self.region, None)
        return {} if version == 2 else {"x-amz-algorithm": ALGORITHM, "x-amz-date": signer.time,
                                        "x-amz-credential": f"{self.access_key}/{signer.scope}"}

    def sign_form(self, credentials, policy):
        """Adds the JSON text `policy` and its signature to the fields of form_credentials()."""
        policy = b64(policy.encode())
        if not credentials:
            mac = hmac.digest(self.secret_key.encode(), policy.encode(), "sha1")
            return {"AWSAccessKeyId": self.access_key, "policy": policy, "signature": b64(mac)}
        when = calendar.timegm(time.strptime(credentials["x-amz-date"], "%Y%m%dT%H%M%SZ"))
        signature = Signer(self.secret_key, self.region, when).sign(policy)
        return {**credentials, "policy": policy, "x-amz-signature": signature}


def finish(connection):
    """The response to a request that Client.begin() started."""
    try:
        return Response("a request sent in steps", connection.getresponse())
    finally:
        connection.close()


def main(address, method, target, *rest):
    path, _, query = target.partition("?")
    headers = dict(word.split(":", 1) for word in rest if not word.startswith("@"))
    body = b""
    for word in rest:
        if word.startswith("@"):
            with open(word[1:], "rb") as file:
                body = file.read()
    query = dict(urllib.parse.parse_qsl(query, keep_blank_values=True))
    response = Client(address).request(method, path, query, headers, body)
    if response.status >= 300:
        print(response.status, response.code or "")
        return 1
    sys.stdout.buffer.write(response.body)
    return 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
