"""access.py WORK HOST: see access.sh. WORK/m is the mount."""
import io
import os
import struct
import subprocess
import sys
import tarfile
import time

from clients import command, rpc, web
from s3client import Client

WORK, HOST = sys.argv[1:]
MOUNT = f"{WORK}/m"
OWNER, TEAM, NAMED = 1000, 1500, 1001
USERS = {"a member": (1002, TEAM), "the named user": (NAMED, 1600), "a stranger": (1003, 1600),
         "a member of group 0": (1004, 0), "the named member": (NAMED, TEAM)}
ACCESS, DEFAULT = "system.posix_acl_access", "system.posix_acl_default"
s3 = Client(f"{HOST}:9000")
failures = []


def check(holds, what):
    if not holds:
        failures.append(what)
        print("FAIL:", what)


def acl(owner, named, group, mask, other):
    entries = [(1, owner, -1), (2, named, NAMED), (4, group, -1), (16, mask, -1), (32, other, -1)]
    return struct.pack("<I", 2) + b"".join(struct.pack("<HHi", *entry) for entry in entries)


def restrict(path, mode, access=None, default=None):
    os.chown(path, OWNER, TEAM)
    os.removexattr(path, ACCESS)
    os.chmod(path, mode)
    for name, value in (ACCESS, access), (DEFAULT, default):
        if value:
            os.setxattr(path, name, value)


def rights(paths):
    """Returns the set of (path, user, "r" or "w") that the kernel allows."""
    allowed = set()
    for user, (uid, gid) in USERS.items():
        os.setgroups([])
        os.setresgid(gid, 0, 0)
        os.setresuid(uid, 0, 0)
        allowed |= {(path, user, letter) for path in paths
                    for letter, flag in (("r", os.R_OK), ("w", os.W_OK)) if os.access(path, flag)}
        os.setresuid(0, 0, 0)
        os.setresgid(0, 0, 0)
    return allowed


def rights_of(path):
    os.stat(path)
    return {(user, letter) for _, user, letter in rights([path])}


def no_wider(path, limit, what):
    check(not rights_of(path) - limit, f"{what}: {path} adds {sorted(rights_of(path) - limit)}")


def run(*words, data=b"", status=0):
    done = command(HOST, *words, data=data)
    assert done.returncode == status, (words, done)
    return done


def write(path, data=b"secret"):
    with open(path, "wb") as file:
        file.write(data)


def member(name, mode=0o644, directory=False, size=0, **records):
    entry = tarfile.TarInfo(name)
    entry.mode, entry.pax_headers, entry.size = mode, records, size
    entry.type = tarfile.DIRTYPE if directory else tarfile.REGTYPE
    return entry.tobuf(tarfile.PAX_FORMAT) + bytes(size)


END = bytes(1024)


def multipart(key, **part):
    upload = s3.request("POST", "/" + key, query={"uploads": ""}).expect(200).texts("UploadId")[0]
    reply = s3.request("PUT", "/" + key, query={"uploadId": upload, "partNumber": 1}, **part)
    etag = reply.expect(200).headers["ETag"] or reply.texts("ETag")[0]
    s3.request("POST", "/" + key, query={"uploadId": upload}, body=(
        f"<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>{etag}</ETag></Part>"
        "</CompleteMultipartUpload>").encode()).expect(200)


def copy_of(source):
    return {"headers": {"x-amz-copy-source": "/" + source}}


# Each stores a file at a key, and creates the missing directories.
WRITERS = {
    "s3-put": lambda key: s3.request("PUT", "/" + key, body=b"x").expect(200),
    "s3-multipart": lambda key: multipart(key, body=b"x"),
    "s3-copy": lambda key: s3.request("PUT", "/" + key, **copy_of("sources/open")).expect(200),
    "http-put": lambda key: web(HOST, "PUT", key, b"x"),
    "http-stream": lambda key: web(HOST, "PUT", key, iter([b"x" * 40000])),
    "http-form": lambda key: web(HOST, "POST", "", f"key={key}&value=x",
                                 {"Content-Type": "application/x-www-form-urlencoded"}),
    "rpc": lambda key: rpc(HOST, "CoordinatePut", key, "x"),
    "put": lambda key: run("put", key, "x"),
}
PARENTS = {
    "mask": (0o750, acl(7, 7, 5, 7, 0)),
    "closed-group": (0o700, acl(7, 7, 0, 7, 0)),
    "named-reader": (0o777, acl(7, 5, 7, 7, 7)),
    "named-searcher": (0o755, acl(7, 1, 5, 5, 5)),
    "empty-mask": (0o715, acl(7, 0, 1, 1, 5)),
    "search-only": (0o751, None),
    "group-searches": (0o715, None),
    "setgid": (0o2711, None),
    "default": (0o775, None, acl(7, 0, 7, 7, 0)),
}


def new_entries():
    for parent, permissions in PARENTS.items():
        top = f"{MOUNT}/{parent}"
        os.mkdir(top)
        restrict(top, *permissions)
        limit = rights_of(top)
        for name, store in WRITERS.items():
            store(f"{parent}/{name}")
            store(f"{parent}/{name}.d/f")
            for made in name, f"{name}.d", f"{name}.d/f":
                no_wider(f"{top}/{made}", limit, name)
            if parent == "mask":  # nor does a reader of the directory lose access
                check({("a member", "r"), ("the named user", "r")} <= rights_of(f"{top}/{name}"),
                      f"{name}: the directory's readers cannot read the file")
        s3.request("PUT", f"/{parent}/folder/").expect(200)
        run("restore", "-", f"{parent}/above/target", data=member("implied/f") + END)
        for made in "folder", "above", "above/target", "above/target/implied":
            no_wider(f"{top}/{made}", limit, "a directory")
    os.mkdir(f"{MOUNT}/sticky")
    restrict(f"{MOUNT}/sticky", 0o1777)
    WRITERS["s3-put"]("sticky/f")
    no_wider(f"{MOUNT}/sticky/f", {(user, "r") for user in USERS}, "in a sticky directory")


def in_the_root():
    for number, permissions in enumerate([PARENTS["search-only"], PARENTS["mask"], PARENTS["default"]]):
        restrict(MOUNT, *permissions)
        limit = rights_of(MOUNT)
        s3.request("PUT", f"/bucket{number}").expect(200)
        no_wider(f"{MOUNT}/bucket{number}", limit, "a bucket")
        for name in "http-put", "rpc", "put":
            WRITERS[name](f"{name}{number}")
            WRITERS[name](f"{name}{number}.d/f")
            no_wider(f"{MOUNT}/{name}{number}", limit, name)
            no_wider(f"{MOUNT}/{name}{number}.d", limit, name)


def originals():
    top = f"{MOUNT}/originals"
    os.makedirs(f"{top}/d/e")
    restrict(top, 0o775)
    restrict(f"{top}/d", 0o750, acl(7, 7, 0, 7, 0))
    write(f"{top}/d/e/f")
    for name in ["f", *WRITERS]:
        write(f"{top}/{name}", b"x" * 40000)
        restrict(f"{top}/{name}", 0o600, acl(6, 6, 0, 6, 0))
    limit = rights_of(f"{top}/f")
    for name, store in WRITERS.items():
        store(f"originals/{name}")
        check(rights_of(f"{top}/{name}") == limit, f"{name} changes the access to an existing file")
    run("class", "originals", "--compress", "off", "--rewrite")
    check(rights_of(f"{top}/f") == limit, "class --rewrite changes the access to a file")
    s3.request("PUT", "/originals/copy", **copy_of("originals/f")).expect(200)
    multipart("originals/parts", **copy_of("originals/f"))
    no_wider(f"{top}/copy", limit, "CopyObject")
    no_wider(f"{top}/parts", limit, "UploadPartCopy")
    s3.request("PUT", "/mask/again", **copy_of("mask/s3-put")).expect(200)
    check(rights_of(f"{MOUNT}/mask/again") == rights_of(f"{MOUNT}/mask/s3-put"), "a copy loses access")

    with tarfile.open(fileobj=io.BytesIO(web(HOST, "GET", "originals/", query="?tar")[2])) as archive:
        modes = archive.getmember("f").mode, archive.getmember("d").mode
    check(modes == (0o600, 0o700), f"an HTTP archive turns masks into permissions: {modes}")
    no_wider(f"{MOUNT}/.toystore/conflicts/originals/d", rights_of(f"{top}/d"), "conflicts")

    wanted = [rights_of(f"{top}/{name}") for name in ("d", "d/e", "d/e/f")]
    run("snapshot", "before")
    run("backup", f"{WORK}/originals.tar", "originals")
    for words in (("undelete", "--at", "before", "originals/d/e/f"),
                  ("restore", f"{WORK}/originals.tar", "originals", "--only", "d/e/f")):
        subprocess.run(["rm", "-r", f"{top}/d"], check=True)
        run(*words)
        check([rights_of(f"{top}/{name}") for name in ("d", "d/e", "d/e/f")] == wanted,
              f"{words[0]} gives missing parents other permissions")


def local_files():
    archive, index = f"{WORK}/local.tar", f"{WORK}/local.index"
    run("backup", archive, "sources", "--index", index)
    no_wider(archive, set(), "a new archive")
    no_wider(index, set(), "an index")
    run("backup", archive, "sources")
    restrict(archive, 0o600, acl(6, 4, 0, 4, 0))
    limit = rights_of(archive)
    run("backup", archive, "sources")
    check(rights_of(archive) == limit, "a replaced archive has other permissions")


def killed_restore():
    """The archive describes a directory after its entries, as that of `find -depth` does."""
    start = member("late/f") + member("never/f") + member("pause", directory=True)
    start += member("filler", size=4 << 20)
    with subprocess.Popen(["toystore", "--node", HOST, "restore", "-", "killed"],
                          stdin=subprocess.PIPE) as process:
        process.stdin.write(start)
        process.stdin.flush()
        deadline = time.monotonic() + 60
        while not os.path.exists(f"{MOUNT}/killed/pause") and time.monotonic() < deadline:
            time.sleep(0.05)
        process.kill()
    os.chmod(f"{MOUNT}/killed", 0o755)
    no_wider(f"{MOUNT}/killed/late/f", set(), "a killed restore")
    run("restore", "-", "killed", data=start, status=1)
    no_wider(f"{MOUNT}/killed/late/f", set(), "a truncated archive")
    run("restore", "-", "killed", data=start + member("late", 0o700, directory=True) + END)
    for name, mode in ("", 0o755), ("never", 0o755), ("late", 0o700):
        path = f"{MOUNT}/killed/{name}"
        found = os.stat(path).st_mode & 0o7777, os.listxattr(path)
        check(found == (mode, []), f"after the repeated restore, {path} has {found}")


def unknown_user():
    denial = {"SCHILY.acl.access": "user::rw-,user:nobody-here:---,group::r--,mask::r--,other::r--"}
    run("restore", "-", "unknown", data=member("f", **denial) + END, status=1)
    no_wider(f"{MOUNT}/unknown/f", set(), "an ACL that denies an unknown user")


os.umask(0o022)
os.mkdir(f"{MOUNT}/sources")
write(f"{MOUNT}/sources/open")
os.chmod(f"{MOUNT}/sources/open", 0o666)
for part in new_entries, originals, local_files, killed_restore, unknown_user, in_the_root:
    part()
sys.exit(1 if failures else 0)
