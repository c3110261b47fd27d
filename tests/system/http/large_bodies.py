"""large_bodies.py WORK HOST1 HOST2 [PID1]: the checks of large_bodies.sh. With PID1, it only stops node 1 during
transfers."""

import contextlib
import hashlib
import http.client
import io
import json
import os
import random
import signal
import socket
import ssl
import struct
import sys
import tarfile
import threading
import time
import zlib
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from s3client import UNSIGNED, Client, aws_chunked, b64

KIB, MIB = 1 << 10, 1 << 20
work, host1, host2 = Path(sys.argv[1]), sys.argv[2], sys.argv[3]
large = random.Random(1).randbytes(16 * MIB)
web = Client(f"{host1}:8001", anonymous=True)
s3 = Client(f"{host1}:9000")
secure = Client(f"{host2}:9000", tls=ssl.create_default_context(cafile=work / "ca.pem"))


def pieces(data: bytes, size: int) -> Iterator[bytes]:
    return (data[at:at + size] for at in range(0, len(data), size))


def put_signed_chunks(client: Client, path: str, data: bytes, size: int) -> None:
    headers = {"content-encoding": "aws-chunked", "x-amz-decoded-content-length": len(data)}
    target, headers, signer = client.sign("PUT", path, None, headers, "STREAMING-AWS4-HMAC-SHA256-PAYLOAD")
    client.send("PUT", target, headers, aws_chunked(data, size, signer)).expect(200)


def post_form(url: str, client: Client, fields: dict[str, str], name: str, data: bytes, status: int) -> None:
    parts = [(f'name="{key}"', value.encode()) for key, value in fields.items()]
    body = b"".join(f"--edge\r\nContent-Disposition: form-data; {header}\r\n\r\n".encode() + value + b"\r\n"
                    for header, value in [*parts, (f'name="{name}"; filename="f"', data)])
    headers = {"Content-Type": "multipart/form-data; boundary=edge"}
    client.send("POST", url, headers, body + b"--edge--\r\n").expect(status)


def post_object(key: str, data: bytes) -> None:
    credentials = s3.form_credentials()
    conditions = [{name: value} for name, value in {"bucket": "bucket", "key": key, **credentials}.items()]
    policy = {"expiration": time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(time.time() + 3600)),
              "conditions": conditions}
    post_form("/bucket", s3, {"key": key, **s3.sign_form(credentials, json.dumps(policy))}, "file", data, 204)


def check(client: Client, path: str, data: bytes, first: int = 0) -> None:
    headers = {"range": f"bytes={first}-"} if first else {}
    assert client.request("GET", path, headers=headers).expect(206 if first else 200).body == data[first:], path


def check_archive(directory: str, name: str, data: bytes) -> None:
    with tarfile.open(fileobj=io.BytesIO(web.send("GET", f"{directory}/?tar").expect(200).body)) as archive:
        member = archive.extractfile(name)
        assert member and member.read() == data


def sizes_at_the_limits() -> None:
    for size in (base + more for base in (32 * KIB, MIB, MIB + 32 * KIB, 2 * MIB) for more in (-1, 0, 1)):
        data, path = large[size:2 * size], f"/bucket/{size}"
        web.request("PUT", path + "-length", body=data).expect(201)
        web.send("PUT", path + "-chunked", body=pieces(data, 1000)).expect(201)
        secure.request("PUT", path + "-s3", body=data).expect(200)
        put_signed_chunks(s3, path + "-signed", data, 9999)
        post_object(f"{size}-form", data)
        for suffix, reader in ("length", secure), ("chunked", s3), ("s3", web), ("signed", web), ("form", s3):
            check(reader, f"{path}-{suffix}", data)
        for suffix in "s3", "signed", "form":
            etag = s3.request("HEAD", f"{path}-{suffix}").expect(200).headers["etag"]
            assert etag == f'"{hashlib.md5(data).hexdigest()}"', (size, suffix)


def loop_bytes(node: int) -> int:
    return int.from_bytes((work / f"loop{node}").read_bytes(), sys.byteorder)


def the_loop_leaves_the_bytes() -> None:
    crc = {"x-amz-checksum-crc32": b64(zlib.crc32(large).to_bytes(4, "big"))}
    digested_copy = {"x-amz-copy-source": "/bucket/object", "x-amz-checksum-algorithm": "SHA256"}
    middle = large[:700 * KIB]
    transfers: dict[str, tuple[int, Callable[[], object]]] = {
        "HTTP PUT": (1, lambda: web.request("PUT", "/bucket/tree/file", body=large).expect(201)),
        "HTTP PUT, chunked": (1, lambda: web.send("PUT", "/bucket/chunked", body=pieces(large, 50000)).expect(201)),
        "HTTP PUT of less than a chunk": (1, lambda: [
            web.request("PUT", f"/bucket/middle{i}", body=middle).expect(201) for i in range(24)]),
        "HTTP form": (1, lambda: [post_form("/", web, {"key": f"form{i}"}, "value", middle, 200) for i in range(24)]),
        "HTTP GET": (1, lambda: check(web, "/bucket/tree/file", large)),
        "HTTP GET from the end of a chunk": (1, lambda: check(web, "/bucket/tree/file", large, MIB - 10)),
        "HTTP archive": (1, lambda: check_archive("/bucket/tree", "file", large)),
        "S3 PUT": (1, lambda: s3.request("PUT", "/bucket/object", headers=crc, body=large).expect(200)),
        "S3 PUT of signed chunks": (1, lambda: put_signed_chunks(s3, "/bucket/signed", large, 65536)),
        "S3 form": (1, lambda: post_object("form", large)),
        "S3 copy": (1, lambda: s3.request("PUT", "/bucket/copy", headers=digested_copy).expect(200)),
        "S3 GET": (1, lambda: check(s3, "/bucket/signed", large)),
        "S3 PUT with TLS": (2, lambda: secure.request("PUT", "/bucket/secure", body=large).expect(200)),
        "S3 GET with TLS": (2, lambda: check(secure, "/bucket/secure", large)),
    }
    moved = {}
    for name, (node, transfer) in transfers.items():
        before = loop_bytes(node)
        transfer()
        moved[name] = loop_bytes(node) - before
    print("bytes that the loop has moved:", moved)
    # The loop gets the start of each body with its headers, and sends the heads of its chunks.
    assert 0 < min(moved.values()) and max(moved.values()) < len(large) // 8


def request_head(client: Client, method: str, path: str, size: int = 0) -> bytes:
    target, headers, _ = client.sign(method, path, None, {"content-length": size}, UNSIGNED)
    lines = [f"{method} {target} HTTP/1.1", *(f"{name}: {value}" for name, value in headers.items()), "", ""]
    return "\r\n".join(lines).encode()


def connect(client: Client) -> socket.socket:
    host, port = client.address.split(":")
    plain = socket.create_connection((host, int(port)), timeout=120)
    return client.tls.wrap_socket(plain, server_hostname=host) if client.tls else plain


def pipelined_requests(client: Client) -> None:
    """A bulk thread reads the request that follows a large body."""
    data = large[:MIB + 5]
    requests = [request_head(client, "PUT", "/bucket/piped", len(data)) + data,
                *(request_head(client, "GET", path) for path in ("/bucket/piped", "/bucket/none", "/bucket/object"))]
    with connect(client) as connection, connection.makefile("rb") as replies:
        connection.sendall(b"".join(requests))
        for status, body in (b"20", b""), (b"200", data), (b"404", None), (b"200", large):
            assert replies.readline().split()[1].startswith(status)
            received = replies.read(int(http.client.parse_headers(replies).get("content-length", 0)))
            assert body is None or received == body


def reset(connection: socket.socket) -> None:
    connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    connection.close()


def broken_off(number: int) -> None:
    client = (web, s3, secure)[number % 3]
    upload, download = connect(client), connect(client)
    download.sendall(request_head(client, "GET", "/bucket/object"))
    upload.sendall(request_head(client, "PUT", "/bucket/unfinished", len(large)) + large[:number * 100_000])
    assert download.recv(MIB)
    for connection in upload, download:
        reset(connection) if number % 2 else connection.close()


def stalled_clients_hold_no_thread() -> None:
    """They outnumber the bulk threads."""
    with contextlib.ExitStack() as stack:
        for _ in range(12):
            download, upload = stack.enter_context(connect(s3)), stack.enter_context(connect(web))
            download.sendall(request_head(s3, "GET", "/bucket/object"))
            upload.sendall(request_head(web, "PUT", "/bucket/unfinished", len(large)) + large[:MIB // 2])
            assert download.recv(1)
        web.request("PUT", "/bucket/beside", body=large).expect(201)
        check(s3, "/bucket/beside", large)


def stop_during_transfers(pid: int) -> None:
    running = threading.Semaphore(0)

    def repeat(number: int) -> None:
        client = Client((web, s3)[number % 2].address, anonymous=number % 2 == 0)
        with contextlib.suppress(OSError, http.client.HTTPException):
            while True:
                client.request(*(("PUT", f"/bucket/last{number}") if number < 2 else ("GET", "/bucket/object")),
                               body=large if number < 2 else b"", payload=UNSIGNED)
                running.release()

    with ThreadPoolExecutor(4) as pool:
        transfers = [pool.submit(repeat, number) for number in range(4)]
        has_begun = all(running.acquire(timeout=120) for _ in range(8))
        os.kill(pid, signal.SIGTERM)
    assert has_begun and all(transfer.exception() is None for transfer in transfers)


def main() -> None:
    s3.request("PUT", "/bucket").expect(200)
    sizes_at_the_limits()
    the_loop_leaves_the_bytes()
    for client in web, s3, secure:
        pipelined_requests(client)
    with ThreadPoolExecutor(6) as pool:
        list(pool.map(broken_off, range(36)))
    stalled_clients_hold_no_thread()
    s3.request("GET", "/bucket/unfinished").expect(404)


if len(sys.argv) > 4:
    stop_during_transfers(int(sys.argv[4]))
else:
    main()
