"""For kept_directories.sh."""

import os
import subprocess

from common import MOUNT, equal, read, toystore, wait_for
from passes import create, expiration, next_pass, s3

TOP = f"{MOUNT}/logs"


def setfacl(*words):
    subprocess.run(["setfacl", *words], check=True)


def in_store(path):
    return path.removeprefix(f"{MOUNT}/")


def add_key(path, *options):
    toystore("key", "add", in_store(path).replace("/", "-"), *options, in_store(path))


CHANGES = {
    "mode": lambda path: os.chmod(path, 0o700),
    "setgid": lambda path: os.chmod(path, 0o2755),
    "owner": lambda path: os.chown(path, 1234, -1),
    "group": lambda path: os.chown(path, -1, 1234),
    "acl": lambda path: setfacl("-m", "u:0:r-x", path),
    "default-acl": lambda path: setfacl("-d", "-m", "o::---", path),
    "attribute": lambda path: os.setxattr(path, "user.project", b"x"),
    "quota": lambda path: toystore("quota", in_store(path), "1G"),
    "class": lambda path: toystore("class", in_store(path), "--compress", "off"),
    "snapshots": lambda path: toystore("class", in_store(path), "--snapshots", "off"),
    "key": lambda path: add_key(path, "--below"),
    "exception": lambda path: add_key(path, "--below", "logs", "--append-only", "--except"),
}
if int(read("/proc/self/uid_map").split()[2]) <= 1234:
    print("SKIP: this user namespace has no second user")
    del CHANGES["owner"], CHANGES["group"]


def directories():
    return sorted(os.path.relpath(path, TOP) for path, _, _ in os.walk(TOP) if path != TOP)


create("logs", expiration(7))
kept = []
for kind in "explicit", "implicit":
    # Each directory has a file, and a subdirectory that has inherited all of its attributes.
    for name, change in {**CHANGES, "plain": None, "key-2": None}.items():
        directory = f"{kind}/{name}"
        if kind == "explicit":
            s3("PUT", f"/logs/{directory}/", headers={"x-amz-meta-of": "the object"}).expect(200)
        s3("PUT", f"/logs/{directory}/file").expect(200)
        if change:
            change(f"{TOP}/{directory}")
            kept.append(directory)
        s3("PUT", f"/logs/{directory}/inherited/file").expect(200)
    kept.append(kind)

for _ in range(3):  # the files, and then the directories that have been empty for long enough
    summary = next_pass(9)
    assert "fail" not in summary, summary
    wait_for(lambda: not any(files for _, _, files in os.walk(TOP)))
equal(directories(), sorted(kept))
s3("PUT", "/logs/implicit/mode/next").expect(200)
equal(os.stat(f"{TOP}/implicit/mode/next").st_mode & 0o777, 0o600)

# A deletion or a refused upload keeps an implicit directory too, unless the client deletes "NAME/".
for directory in "implicit/mode", "implicit/class":
    s3("DELETE", f"/logs/{directory}/next").expect(204)
    s3("PUT", f"/logs/{directory}/refused", headers={"If-Match": '"0"'}).expect(404)
equal(directories(), sorted(kept))
s3("PUT", "/logs/explicit/mode/last").expect(200)
s3("PUT", "/logs/explicit/acl/last").expect(200)
for key in "implicit/mode/", "explicit/mode/", "explicit/acl/", "explicit/mode/last":
    s3("DELETE", f"/logs/{key}").expect(204)
os.chmod(f"{TOP}/explicit/acl", 0o700)
s3("DELETE", "/logs/explicit/acl/last").expect(204)
equal(sorted(set(kept) - set(directories())), ["explicit/mode", "implicit/mode"])

create("private", expiration(7))
s3("PUT", "/private/directory/file").expect(200)
os.chmod(f"{MOUNT}/private/directory", 0o700)
s3("DELETE", "/private/directory/file").expect(204)
s3("DELETE", "/private").expect(204)
