"""downloads.py WORK S3 HTTP MOUNT-HTTP MOUNT-S3: the client of downloads.sh.

Starts each kind of download, and reads none of the bodies. It then changes each file in one way, creates WORK/changed,
and finishes the downloads when WORK/reclaimed exists."""
import http.client
import io
import os
import random
import socket
import subprocess
import sys
import tarfile
import time
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

from s3client import Client

MIB = 1 << 20
SIZE = 24 * MIB  # more than the socket buffers and the server's prefetch
DATA = random.Random(0).randbytes(SIZE)
RANGE_START = 1234567
WORK = Path(sys.argv[1])
S3, HTTP, MOUNT_HTTP, MOUNT_S3 = sys.argv[2:]
MOUNT = WORK / "a"
s3, web = Client(S3), Client(HTTP, anonymous=True)


def toystore(*words: str) -> None:
    subprocess.run(["toystore", "--node", S3.partition(":")[0], *words], check=True, capture_output=True)


def rename(key: str) -> None:
    (MOUNT / "new").write_bytes(b"new")
    (MOUNT / "new").rename(MOUNT / key)


def change_repeatedly(key: str) -> None:
    for offset in SIZE - MIB, SIZE - 3 * MIB, SIZE - 2 * MIB:
        with open(MOUNT / key, "r+b") as file:
            file.seek(offset)
            file.write(os.urandom(MIB))
    os.truncate(MOUNT / key, SIZE - 4 * MIB)
    os.unlink(MOUNT / key)


def append(key: str) -> None:
    with open(MOUNT / key, "ab") as file:
        file.write(b"more")


def delete_versions(key: str) -> None:
    listing = s3.request("GET", "/versioned", {"versions": "", "prefix": key.partition("/")[2]}).expect(200)
    for version in listing.texts("VersionId"):
        s3.request("DELETE", f"/{key}", {"versionId": version}).expect(204)


CHANGES: dict[str, Callable[[str], object]] = {
    "rename": rename,
    "overwrite": lambda key: (MOUNT / key).write_bytes(b"new"),
    "repeatedly": change_repeatedly,
    "append": append,
    "put": lambda key: toystore("put", key, "new"),
    "rm": lambda key: toystore("rm", key),
    "rm_r": lambda key: toystore("rm", "-r", os.path.dirname(key)),
    "http_put": lambda key: web.request("PUT", f"/{key}", body=b"new").expect(204),
    "http_delete": lambda key: web.request("DELETE", f"/{key}").expect(204),
    "s3_put": lambda key: s3.request("PUT", f"/{key}", body=b"new").expect(200),
    "s3_delete": lambda key: s3.request("DELETE", f"/{key}").expect(204),
}


@dataclass
class Download:
    what: str
    response: http.client.HTTPResponse
    wanted: bytes

    def failure(self) -> str:
        try:
            got = self.response.read()
        except (OSError, http.client.HTTPException) as error:
            return f"{self.what} breaks off: {error!r}"
        if self.response.headers["Content-Type"] == "application/x-tar":
            with tarfile.open(fileobj=io.BytesIO(got)) as archive:
                got = (archive.extractfile("file") or io.BytesIO()).read()
        return "" if got == self.wanted else f"{self.what} has other bytes"


def begin(address: str, key: str, query: dict[str, str] | None = None, start: int = 0) -> Download:
    client = Client(address, anonymous=address in (HTTP, MOUNT_HTTP))
    target, headers, _ = client.sign("GET", f"/{key}", query, {"range": f"bytes={start}-"} if start else {})
    connection = client.begin("GET", target, headers)
    connection.sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 256 << 10)
    response = connection.getresponse()
    assert response.status == (206 if start else 200), f"{target}: {response.status}"
    if query == {"tar": ""}:
        response.peek(1)  # the file is open once its header is sent
    return Download(f"GET {address}{target}", response, DATA[start:])


def begin_unversioned() -> list[Download]:
    """Each file has one download, which therefore has to protect the data by itself. The kinds take turns."""
    kinds: list[Callable[[str], Download]] = [
        lambda key: begin(HTTP, key), lambda key: begin(S3, key), lambda key: begin(MOUNT_HTTP, key),
        lambda key: begin(HTTP, key, start=RANGE_START), lambda key: begin(S3, key, start=RANGE_START),
        lambda key: begin(MOUNT_S3, key), lambda key: begin(HTTP, f"{os.path.dirname(key)}/", {"tar": ""})]
    changes = {f"plain/{name}-{turn}/file": change for name, change in CHANGES.items() for turn in range(2)}
    for key in changes:
        (MOUNT / key).parent.mkdir(parents=True)
        (MOUNT / key).write_bytes(DATA)
    downloads: list[Download] = []
    for key, change in changes.items():
        downloads.append(kinds[len(downloads) % len(kinds)](key))
        change(key)
    return downloads


def begin_versioned() -> list[Download]:
    """Reads the current version, also by its ID, and a noncurrent one."""
    s3.request("PUT", "/versioned").expect(200)
    enabled = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"
    s3.request("PUT", "/versioned", {"versioning": ""}, body=enabled).expect(200)
    downloads = []
    for name in "current", "named", "noncurrent":
        key = f"versioned/{name}"
        version = s3.request("PUT", f"/{key}", body=DATA).expect(200).headers["x-amz-version-id"]
        if name == "noncurrent":
            s3.request("PUT", f"/{key}", body=b"new").expect(200)
        downloads.append(begin(S3, key, {} if name == "current" else {"versionId": version}))
        delete_versions(key)
    return downloads


def main() -> int:
    downloads = begin_unversioned() + begin_versioned()
    (WORK / "changed").touch()
    while not (WORK / "reclaimed").exists():
        for download in downloads:  # the servers close a connection that is idle for 60 s
            if download.response.length is not None:
                piece = download.response.read(16 << 10)
                assert download.wanted.startswith(piece), f"{download.what} has other bytes"
                download.wanted = download.wanted[len(piece):]
        time.sleep(1)
    failures = [failure for download in downloads if (failure := download.failure())]
    print("".join(f"{failure}\n" for failure in failures), end="")
    return 1 if failures else 0


sys.exit(main())
