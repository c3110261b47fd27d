"""Reading, writing, copying and deleting objects, and how they appear as files."""

import ctypes
import json
import os
import select
import stat
import struct

from common import MIB, MOUNT, Upload, data, equal, etag_of, node, read, run, toystore, wait_for, write

SIZES = [0, 4096, 32768, 32769, MIB + 5]
ACL = "system.posix_acl_access"


def acl_for_user(uid):
    entries = [(1, 6, -1), (2, 4, uid), (4, 4, -1), (16, 4, -1), (32, 0, -1)]
    return struct.pack("<I", 2) + b"".join(struct.pack("<HHi", *entry) for entry in entries)


def etags(bucket, key):
    return {bucket.get(key).headers["ETag"], bucket.head(key).headers["ETag"], bucket.listing(key)[key]}


def test_an_object_is_visible_at_once_everywhere(bucket):
    for turn, size in enumerate(SIZES + SIZES[::-1]):
        body = data(size, turn)
        equal(bucket.put("a/b/key", body, via=turn).expect(200).headers["ETag"], etag_of(body))
        for via in range(3):
            equal(bucket.get("a/b/key", via=via).expect(200).body, body)
            equal(bucket.listing(via=via), {"a/b/key": etag_of(body)})
        equal(read(bucket.path + "/a/b/key"), body)
        equal(bucket.head("a/b/key").headers["Content-Length"], str(size))


def test_ranges_conditions_and_overrides(bucket):
    for size in (100, MIB):
        body = data(size)
        headers = bucket.put("key", body).expect(200) and bucket.head("key").headers
        equal(bucket.get("key", {"range": "bytes=7-"}).expect(206).body, body[7:])
        equal(bucket.get("key", {"range": "bytes=-9"}).headers["Content-Range"], f"bytes {size - 9}-{size - 1}/{size}")
        bucket.get("key", {"range": f"bytes={size}-"}).expect(416, "InvalidRange")
        equal(bucket.get("key", {"range": "bytes=1-2", "if-range": '"old"'}).expect(200).body, body)
        bucket.get("key", {"if-match": '"old"'}).expect(412, "PreconditionFailed")
        bucket.get("key", {"if-match": headers["ETag"]}).expect(200)
        bucket.get("key", {"if-none-match": headers["ETag"]}).expect(304)
        bucket.get("key", {"if-modified-since": headers["Last-Modified"]}).expect(304)
        bucket.get("key", {"if-unmodified-since": "Sat, 29 Oct 1994 19:43:31 GMT"}).expect(412)
        equal(bucket.get("key", query={"partNumber": 1}).body, body)
        bucket.get("key", query={"partNumber": 2}).expect(400, "InvalidPart")
    equal(bucket.get("key", query={"response-content-type": "a/b"}).headers["Content-Type"], "a/b")


def test_a_write_removes_the_checksums_of_clients(bucket):
    names = ["x-amz-meta-" + name for name in ("mtime", "md5chksum", "s3cmd-attrs", "camera")]

    def remaining():
        headers = bucket.head("key").headers
        return [name for name in names if headers.get(name)]

    for body in (b"old", data(MIB)):
        bucket.put("key", body, {name: "1" for name in names}).expect(200)
        equal(remaining(), names)
        write(bucket.path + "/key", b"new")
        equal(remaining(), ["x-amz-meta-camera"])


def test_etags_of_files_that_a_mount_wrote(bucket):
    small, large = bucket.path + "/small", bucket.path + "/large"
    write(small, b"text")
    os.link(small, small + "2")
    equal(etags(bucket, "small"), {etag_of(b"text")})
    bucket.put("large", data(MIB)).expect(200)
    os.chmod(large, 0o600)
    equal(etags(bucket, "large"), {etag_of(data(MIB))})
    seen, stored, before = set(), os.getxattr(large, "user.s3.etag"), os.stat(large)
    for byte in (b"x", b"y"):  # the same size and time, but other contents
        with open(large, "r+b") as file:
            file.write(byte)
        os.utime(large, ns=(before.st_atime_ns, before.st_mtime_ns))
        (etag,) = etags(bucket, "large")
        assert etag.endswith('-1"') and etag not in seen, etag
        seen.add(etag)
    os.utime(large)
    for value in (stored, b"\r\n<" + stored):  # as an older mount would leave it; and garbage
        os.setxattr(large, "user.s3.etag", value)
        assert etags(bucket, "large").pop().endswith('-1"')


def test_a_put_keeps_owner_mode_acl_and_other_links(bucket):
    path = bucket.path + "/file"
    for size in (10, MIB):
        bucket.put("file", b"old", {"x-amz-meta-old": "1", "x-amz-tagging": "a=b"}).expect(200)
        os.chown(path, 0, 0)
        os.setxattr(path, ACL, acl_for_user(0))
        os.setxattr(path, "user.other", b"kept")
        os.link(path, f"{path}{size}")
        before = os.stat(path)
        bucket.put("file", data(size), {"x-amz-meta-new": "2"}, via=1).expect(200)
        after, headers = os.stat(path), bucket.head("file").headers
        equal((after.st_uid, after.st_gid, after.st_mode, after.st_nlink), (0, 0, before.st_mode, 1))
        equal((os.getxattr(path, ACL), os.getxattr(path, "user.other")), (acl_for_user(0), b"kept"))
        equal([headers[f"x-amz-{name}"] for name in ("meta-old", "meta-new", "tagging-count")], [None, "2", None])
        equal((read(f"{path}{size}"), os.stat(f"{path}{size}").st_nlink), (b"old", 1))
        equal(bucket.head(f"file{size}").headers["x-amz-meta-old"], "1")
    os.chmod(path, 0o6751)
    bucket.put("file", b"program").expect(200)
    equal(stat.S_IMODE(os.stat(path).st_mode), 0o751)


def test_new_entries_follow_their_directory(bucket):
    with open("/proc/self/uid_map") as file:
        owner = (1234, 5678) if int(file.read().split()[2]) > 5678 else (0, 0)
    if owner == (0, 0):
        print("SKIP: this user namespace has no second user")
    os.chown(bucket.path, *owner)
    os.chmod(bucket.path, 0o2770)
    for body in (b"new", b"replaced"):
        bucket.put("d/file", body).expect(200)
        for name, mode in (("d", 0o2770), ("d/file", 0o660)):
            status = os.stat(f"{bucket.path}/{name}")
            equal((status.st_uid, status.st_gid, stat.S_IMODE(status.st_mode)), (*owner, mode))
        os.chown(bucket.path, 0, 0)
    os.setxattr(bucket.path, "system.posix_acl_default", acl_for_user(0))
    bucket.put("e/file", b"x").expect(200)
    equal(os.getxattr(bucket.path + "/e/file", ACL), acl_for_user(0))


def test_directories(bucket):
    bucket.put("a/b/c/file", b"x").expect(200)
    bucket.head("a/b/").expect(404)
    bucket.put("a/b", b"x").expect(409)
    bucket.put("a/b/c/file/below", b"x").expect(409)
    bucket.put("a/b/c/file/", b"").expect(409)
    bucket.put("a/b/", b"body").expect(400)
    bucket.put("a/b/", b"", {"if-none-match": "*", "x-amz-meta-k": "v"}).expect(200)
    bucket.put("a/b/", b"", {"if-none-match": "*"}).expect(412)
    equal(bucket.head("a/b/").expect(200).headers["x-amz-meta-k"], "v")
    bucket.delete("a/b").expect(204)
    bucket.delete("a/b/c/file").expect(204)
    equal((os.listdir(bucket.path + "/a/b"), list(bucket.listing())), ([], ["a/b/"]))
    os.makedirs(bucket.path + "/a/m/n")
    write(bucket.path + "/a/m/n/file", b"x")
    for key in bucket.listing():  # directories first
        bucket.delete(key).expect(204)
    equal(os.listdir(bucket.path), [])
    bucket.put("x/y/z", b"x", {"if-match": "*"}).expect(404, "NoSuchKey")
    bucket.put("x/y/z", b"x", {"content-md5": "A" * 22 + "=="}).expect(400, "BadDigest")
    equal(os.listdir(bucket.path), [])
    bucket.put("x/y/z", b"x").expect(200)
    os.unlink(bucket.path + "/x/y/z")
    bucket.put("x/y", b"in place of an empty implicit directory").expect(200)
    os.unlink(bucket.path + "/x/y")
    bucket.request("DELETE", "").expect(204)


def test_a_deep_key(bucket):
    key = ("d" * 30 + "/") * 33 + "k"
    bucket.put(key, b"x").expect(200)
    equal(bucket.get(key).body, b"x")
    bucket.delete(key).expect(204)
    equal(os.listdir(bucket.path), [])


def test_delete_objects(bucket):
    keys = [f"d{i % 5}/e{i % 3}/<k&{i}>" for i in range(40)]
    for key in keys:
        bucket.put(key, b"x").expect(200)
    response = bucket.delete_all(keys + ["missing/key", "../outside"]).expect(200)
    equal((response.texts("Deleted/Key"), response.texts("Error/Key")), (keys + ["missing/key"], ["../outside"]))
    equal(os.listdir(bucket.path), [])
    bucket.delete_all(["k"] * 1001).expect(400, "MalformedXML")


def test_conditional_writes(bucket):
    for body in (b"small", data(MIB)):
        bucket.put("key", body, {"if-none-match": "*"}).expect(200)
        bucket.put("key", b"no", {"if-none-match": "*"}, via=1).expect(412, "PreconditionFailed")
        bucket.put("key", b"no", {"if-match": etag_of(b"no")}, via=2).expect(412)
        bucket.put("key", body + b"2", {"if-match": etag_of(body)}, via=1).expect(200)
        bucket.delete("key", {"if-match": etag_of(body)}).expect(412)
        bucket.delete("key", {"x-amz-if-match-size": len(body)}).expect(412)
        equal(bucket.get("key").body, body + b"2")
        bucket.delete("key", {"if-match": etag_of(body + b"2")}).expect(204)
        bucket.get("key").expect(404, "NoSuchKey")


def test_links_are_never_followed(bucket):
    os.mkdir(bucket.path + "/real")
    write(bucket.path + "/real/secret", b"secret")
    os.symlink("real", bucket.path + "/dir")
    os.symlink("real/secret", bucket.path + "/link")
    os.mkfifo(bucket.path + "/fifo")
    for key in ("link", "dir/secret", "dir/", "fifo"):
        bucket.get(key).expect(404, "NoSuchKey")
        bucket.get(key, query={"tagging": ""}).expect(404, "NoSuchKey")
        bucket.put("copy", headers={"x-amz-copy-source": f"{bucket.name}/{key}"}).expect(404)
        bucket.delete(key).expect(204)
    os.symlink(bucket.name, f"{MOUNT}/{bucket.name}-link")
    bucket.put("copy", headers={"x-amz-copy-source": f"{bucket.name}-link/real/secret"}).expect(404)
    bucket.put("dir/secret", b"changed").expect(409)
    equal(sorted(os.listdir(bucket.path)), ["dir", "fifo", "link", "real"])
    bucket.put("link", b"changed", {"if-none-match": "*"}).expect(200)
    equal((read(bucket.path + "/link"), read(bucket.path + "/real/secret")), (b"changed", b"secret"))
    equal(stat.S_IMODE(os.lstat(bucket.path + "/link").st_mode), 0o644)


def test_copy(bucket):
    source = {"x-amz-copy-source": f"/{bucket.name}/from.txt"}
    for body in (b"", b"small", data(MIB + 1)):
        bucket.put("from.txt", body, {"x-amz-meta-k": "v", "x-amz-tagging": "t=1"}).expect(200)
        equal(bucket.put("d/to", headers=source, via=1).expect(200).texts("ETag"), [etag_of(body)])
        copy = bucket.get("d/to")
        equal((copy.body, copy.headers["x-amz-meta-k"], copy.headers["x-amz-tagging-count"]), (body, "v", "1"))
        assert copy.headers["Content-Type"].startswith("text/plain")
        bucket.put("from.txt", headers=source).expect(400, "InvalidRequest")
        bucket.put("from.txt", headers={**source, "x-amz-metadata-directive": "REPLACE"}).expect(200)
        equal((bucket.get("from.txt").body, bucket.head("from.txt").headers["x-amz-meta-k"]), (body, None))
    bucket.put("d/to", headers={**source, "x-amz-copy-source-if-match": '"old"'}).expect(412)
    bucket.put("d/to", headers={**source, "x-amz-object-annotation-directive": "EXCLUDE"}).expect(200)
    bucket.put("d/to", headers={**source, "if-none-match": "*"}).expect(412)


def test_a_key_for_one_directory(bucket):
    bucket.put("outside", b"secret").expect(200)
    bucket.put("in/side/file", b"x").expect(200)
    foreign = Upload(bucket, "outside")
    key = json.loads(toystore("--json", "key", "add", bucket.name, "--below", bucket.name + "/in/side"))
    client = node(1, access_key=key["access_key"], secret_key=key["secret_key"])
    wait_for(lambda: bucket.get("in/side/file", via=client).status == 200)
    own = Upload(bucket, "in/side/copy")
    for path in ("outside", "in/side/../../outside", "in/side/%2E%2E/%2E%2E/outside"):
        source = {"x-amz-copy-source": f"{bucket.name}/{path}"}
        assert bucket.put("in/side/copy", headers=source, via=client).status in (400, 403)
        assert own.part(1, headers=source, via=client).status in (400, 403)
    foreign.key = "in/side/file"
    foreign.part(1, b"x", via=client).expect(404, "NoSuchUpload")
    foreign.request("DELETE", via=client).expect(404, "NoSuchUpload")
    equal(bucket.delete_all(["outside", "in/side/file"], via=client).texts("Error/Code"), ["AccessDenied"])
    equal((os.listdir(bucket.path + "/in/side"), read(bucket.path + "/outside")), ([], b"secret"))


def test_metadata_and_tags_stay_text(bucket):
    path = bucket.path + "/key"
    bucket.put("key", b"x", {"x-amz-meta-big": "x" * 3000}).expect(400, "MetadataTooLarge")
    bucket.put("key", b"x", {"content-type": "application/octet-stream"}).expect(200)
    equal(os.listxattr(path), [])
    tags = "<Tagging><TagSet><Tag><Key>&lt;k&gt;</Key><Value>a&amp;b=é</Value></Tag></TagSet></Tagging>"
    bucket.request("PUT", "key", {"tagging": ""}, body=tags).expect(200)
    response = bucket.get("key", query={"tagging": ""})
    equal((response.texts("Key"), response.texts("Value")), (["<k>"], ["a&b=é"]))
    equal(etags(bucket, "key"), {etag_of(b"x")})
    bucket.request("DELETE", "key", {"tagging": ""}).expect(204)
    equal(os.listxattr(path), [])
    os.setxattr(path, "user.s3.meta.bad: name\r\n", b"v")
    os.setxattr(path, "user.s3.meta.huge", b"v" * 40000)
    for value in (b"a\r\nInjected: yes", b"\0\xff\xfe", b"k=%00</Value>&%ff", b""):
        for name in ("meta.k", "content-type", "content-disposition", "tags", "parts", "etag"):
            os.setxattr(path, "user.s3." + name, value)
        bucket.put("copy", headers={"x-amz-copy-source": f"{bucket.name}/key"}).expect(200)
        for key in ("key", "copy"):
            response = bucket.get(key).expect(200)
            equal((response.body, response.headers["Injected"], response.headers["x-amz-missing-meta"]), (b"x", None, "2"))
            assert all(text.isascii() and text.isprintable() for text in response.headers.values())
            equal(bucket.get(key, query={"tagging": ""}).expect(200).texts("Tag"), [])


def test_quotas(bucket):
    bucket.put("q/first", b"x").expect(200)
    toystore("quota", bucket.name + "/q", "2M")
    wait_for(lambda: bucket.put("q/d/large", data(3 * MIB)).code == "QuotaExceeded")
    bucket.delete("q/d/large").expect(204)
    bucket.delete("q/first").expect(204)
    equal(os.listdir(bucket.path + "/q"), [])  # the directory stays, with its quota
    upload = Upload(bucket, "q/upload")
    upload.part(1, data(3 * MIB)).expect(403, "QuotaExceeded")
    wait_for(lambda: upload.part(1, data(MIB + MIB // 2)).status == 200)
    upload.part(1, data(MIB + MIB // 2, 1)).expect(200)  # in place of the earlier part
    bucket.put("q/large", data(MIB)).expect(403, "QuotaExceeded")
    upload.complete(via=1).expect(200)  # it does not count twice
    bucket.put("q/upload", data(MIB, 1), via=1).expect(200)


def test_snapshots_and_undelete(bucket):
    bodies = {"d/small": b"small", "d/large": data(MIB)}
    for key, body in bodies.items():
        bucket.put(key, body, {"x-amz-meta-k": "v"}).expect(200)
    toystore("snapshot", bucket.name)
    bucket.put("d/small", b"newer").expect(200)
    bucket.delete_all(bodies).expect(200)
    for key, body in bodies.items():
        equal(read(f"{MOUNT}/.toystore/at/{bucket.name}/{bucket.name}/{key}"), body)
    toystore("undelete", "--at", bucket.name, bucket.name + "/d")
    equal(bucket.listing(), {key: etag_of(body) for key, body in bodies.items()})
    equal(bucket.head("d/large").headers["x-amz-meta-k"], "v")


def test_inotify(bucket):
    close_write, moved_to, create, delete = 0x8, 0x80, 0x100, 0x200
    libc = ctypes.CDLL(None)
    watch = libc.inotify_init()
    assert libc.inotify_add_watch(watch, bucket.path.encode(), close_write | moved_to | create | delete) > 0
    events = []

    def saw(name, mask):
        if select.select([watch], [], [], 0.2)[0]:
            raw = os.read(watch, 65536)
            while raw:
                _, kind, _, size = struct.unpack_from("iIII", raw)
                events.append((raw[16:16 + size].rstrip(b"\0").decode(), kind))
                raw = raw[16 + size:]
        return any(event[0] == name and event[1] & mask for event in events)

    wait_for(lambda: bucket.put("ready", b"x") and saw("ready", ~0))
    for key, size in (("small", 1), ("large", MIB)):
        for _ in ("new", "replaced"):
            events.clear()
            bucket.put(key, data(size)).expect(200)
            wait_for(lambda: saw(key, close_write | moved_to))
        bucket.delete(key).expect(204)
        wait_for(lambda: saw(key, delete))
    upload = Upload(bucket, "parts")
    upload.part(1, b"x").expect(200)
    upload.complete().expect(200)
    wait_for(lambda: saw("parts", close_write | moved_to))
    os.close(watch)


run(globals())
