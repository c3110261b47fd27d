"""For versions.sh: histories, their listings, what mounts do to them, and what they count."""

import errno
import os
import shutil
import subprocess
from concurrent.futures import ThreadPoolExecutor

from common import MIB, Bucket, Upload, data, equal, node, read, run, toystore, wait_for, write
from versioned import IMPLIED, delete, entries, get, history, latest, put, report, set_versioning


def refused(wanted, call, *arguments):
    try:
        call(*arguments)
    except OSError as error:
        equal(errno.errorcode[error.errno], errno.errorcode[wanted])
    else:
        raise AssertionError(f"{call.__name__}{arguments} succeeded")


def test_versions_markers_and_null(bucket):
    bucket.put("k", b"before").expect(200)
    set_versioning(bucket).expect(200)
    large = data(2 * MIB + 5)
    first = put(bucket, "k", large, {"x-amz-meta-colour": "red"})
    second = put(bucket, "k", b"second", via=1)
    marker = bucket.delete("k").expect(204).headers["x-amz-version-id"]
    equal(history(bucket), [("k", marker, "marker"), ("k", second), ("k", first), ("k", "null")])
    equal(bucket.get("k").expect(404, "NoSuchKey").headers["x-amz-delete-marker"], "true")
    get(bucket, "k", marker).expect(405)
    get(bucket, "k", "1" * 32).expect(404, "NoSuchVersion")
    get(bucket, "k", "../x").expect(400, "InvalidArgument")
    equal(get(bucket, "k", "null").expect(200).body, b"before")
    delete(bucket, "k", marker).expect(204)
    equal(read(bucket.path + "/k"), b"second")
    delete(bucket, "k", second).expect(204)
    found = bucket.get("k").expect(200)
    assert found.body == large == read(bucket.path + "/k")
    equal((found.headers["x-amz-version-id"], found.headers["x-amz-meta-colour"]), (first, "red"))
    copy = put(bucket, "k", headers={"x-amz-copy-source": f"{bucket.name}/k?versionId=null"})
    set_versioning(bucket, "Suspended").expect(200)
    equal(put(bucket, "k", b"suspended"), None)
    equal(history(bucket), [("k", "null"), ("k", copy), ("k", first)])
    bucket.delete("k").expect(204)
    equal(history(bucket), [("k", "null", "marker"), ("k", copy), ("k", first)])
    bucket.request("DELETE", "").expect(409, "BucketNotEmpty")
    for _, version, *_ in history(bucket):
        delete(bucket, "k", version).expect(204)
    bucket.request("DELETE", "").expect(204)


def test_mounts_destroy_no_version(bucket):
    set_versioning(bucket).expect(200)
    large, edited = data(MIB, 1), data(MIB, 2)
    first = put(bucket, "d/k", large)
    with open(bucket.path + "/d/k", "r+b") as file:
        file.write(edited)
    equal(history(bucket), [("d/k", "null"), ("d/k", first)])
    etags = bucket.listing()
    equal(latest(bucket), etags)
    os.chmod(bucket.path + "/d/k", 0o600)
    second = put(bucket, "d/k", b"second")
    equal(get(bucket, "d/k", "null").expect(200).headers["ETag"], etags["d/k"])
    shutil.rmtree(bucket.path + "/d")
    equal(history(bucket), [("d/k", IMPLIED, "marker"), ("d/k", second), ("d/k", "null"), ("d/k", first)])
    assert get(bucket, "d/k", first).body == large and get(bucket, "d/k", "null").body == edited
    delete(bucket, "d/k", IMPLIED).expect(204)
    equal((read(bucket.path + "/d/k"), os.stat(bucket.path + "/d/k").st_mode & 0o777), (b"second", 0o600))
    equal(os.listxattr(bucket.path + "/d/k"), [])


def test_a_bucket_with_versions_stays(bucket):
    set_versioning(bucket).expect(200)
    version = put(bucket, "k", b"kept")
    os.unlink(bucket.path + "/k")
    other = Bucket()
    refused(errno.ENOTEMPTY, os.rmdir, bucket.path)
    refused(errno.ENOTEMPTY, os.rename, other.path, bucket.path)
    refused(errno.EPERM, os.rename, bucket.path, other.path + "/inside")
    command = ["toystore", "--node", "127.0.0.2", "rm", bucket.name]
    assert subprocess.run(command, stderr=subprocess.DEVNULL).returncode != 0
    os.rename(bucket.path, bucket.path + "-renamed")
    renamed = Bucket(bucket.name + "-renamed")
    equal(get(renamed, "k", version).expect(200).body, b"kept")
    delete(renamed, "k", version).expect(204)
    os.rmdir(renamed.path)


def test_a_key_and_a_directory_of_one_name(bucket):
    set_versioning(bucket).expect(200)
    names = ["a", "é", "x" * 255, "€" * 85]
    below = {name: put(bucket, name + "/b", b"below") for name in names}
    markers = {name: bucket.delete(name + "/b").headers["x-amz-version-id"] for name in names}
    files = {name: put(bucket, name, b"file") for name in names}
    wanted = [item for name in sorted(names) for item in
              [(name, files[name]), (name + "/b", markers[name], "marker"), (name + "/b", below[name])]]
    for size in 1, 2, 1000:
        equal(history(bucket, **{"max-keys": size}), wanted)
    equal(history(bucket, prefix="a", delimiter="/"), [("a", files["a"]), "a/"])
    equal(get(bucket, "a/b", below["a"]).expect(200).body, b"below")
    delete(bucket, "a/b", markers["a"]).expect(204)  # the file a is in the way, so a/b stays deleted
    delete(bucket, "a/b", IMPLIED).expect(409, "PathConflict")
    delete(bucket, "a/b", below["a"]).expect(204)
    equal(history(bucket, prefix="a"), [("a", files["a"])])


def test_concurrent_writers_lose_nothing(bucket):
    set_versioning(bucket).expect(200)
    with ThreadPoolExecutor(6) as pool:
        ids = list(pool.map(lambda i: put(bucket, "k", str(i), via=node(i % 3 + 1)), range(18)))
        exclusive = pool.map(lambda i: bucket.put("once", b"", {"if-none-match": "*"}, node(i % 3 + 1)), range(6))
        equal(sorted(response.status for response in exclusive), [200] + [412] * 5)
    equal(sorted(version for _, version in history(bucket, prefix="k")), sorted(ids))
    equal([get(bucket, "k", version).body.decode() for version in ids], [str(i) for i in range(18)])
    equal(latest(bucket), bucket.listing())


def test_a_long_history(bucket):
    """Its list no longer fits into a directory entry."""
    set_versioning(bucket).expect(200)
    version = put(bucket, "k", b"oldest")
    bucket.delete_all(["k"] * 460).expect(200)
    equal(len(list(entries(bucket, **{"max-keys": 200}))), 461)
    equal(get(bucket, "k", version).expect(200).body, b"oldest")


def test_uploads_and_tags(bucket):
    set_versioning(bucket).expect(200)
    upload = Upload(bucket, "k")
    upload.part(1, data(MIB)).expect(200)
    version = upload.complete().expect(200).headers["x-amz-version-id"]
    equal(upload.complete(via=1).expect(200).headers["x-amz-version-id"], version)
    tags = "<Tagging><TagSet><Tag><Key>a</Key><Value>b</Value></Tag></TagSet></Tagging>"
    bucket.request("PUT", "k", {"tagging": ""}, body=tags).expect(200)
    newer = put(bucket, "k", b"newer")
    equal(history(bucket, prefix="k"), [("k", newer), ("k", version)])
    equal(bucket.get("k", query={"tagging": "", "versionId": version}).texts("Value"), ["b"])
    equal(bucket.get("k", query={"tagging": ""}).texts("Value"), [])


def test_old_versions_are_not_public(bucket):
    set_versioning(bucket).expect(200)
    bucket.request("PUT", "", {"acl": ""}, {"x-amz-acl": "public-read"}).expect(200)
    version, anonymous = put(bucket, "k", b"secret"), node(1, anonymous=True)
    put(bucket, "k", b"public")
    equal(bucket.get("k", via=anonymous).expect(200).body, b"public")
    get(bucket, "k", version, via=anonymous).expect(403)
    bucket.request("GET", "", {"versions": ""}, via=anonymous).expect(403)


def test_each_version_counts_once(bucket):
    set_versioning(bucket).expect(200)

    def counts(megabytes, files, path=bucket.name):
        wait_for(lambda: (lambda du: (du["bytes"], du["files"]))(report("du", path)) == (megabytes * MIB, files), 20)

    first = put(bucket, "k", data(MIB, 1))
    counts(1, 1)
    put(bucket, "k", data(MIB, 2))
    counts(2, 2)
    write(bucket.path + "/k", data(MIB, 3))
    counts(3, 3)
    os.unlink(bucket.path + "/k")
    counts(2, 2)
    delete(bucket, "k", first).expect(204)
    counts(1, 1)
    line = next(line for line in report("du")["below"] if line["name"] == bucket.name)
    equal((line["bytes"], line["directories"]), (MIB, 0))


def test_only_one_conditional_delete_succeeds(bucket):
    set_versioning(bucket).expect(200)
    for key in "abcde":
        put(bucket, key, b"x")
        with ThreadPoolExecutor() as pool:
            answers = pool.map(lambda via, key=key: bucket.delete(key, {"if-match": "*"}, via).status, range(3))
        equal(sorted(answers), [204, 412, 412])
    equal(len(history(bucket)), 10)


def test_quotas_limit_versions(bucket):
    set_versioning(bucket).expect(200)
    os.mkdir(bucket.path + "/team")
    for directory, key in (bucket.name + "/team", "team/k"), (bucket.name, "k"):
        toystore("quota", directory, "3500K" if key != "k" else "6600K")
        ids = [put(bucket, key, data(MIB, seed)) for seed in range(3)]
        wait_for(lambda: report("du", bucket.name + "/team")["bytes"] == 3 * MIB)
        bucket.put(key, data(MIB)).expect(403, "QuotaExceeded")
    delete(bucket, "k", ids[0], via=0).expect(204)
    wait_for(lambda: bucket.put("k", data(MIB)).status == 200)


def test_rewrite_converts_versions(bucket):
    set_versioning(bucket).expect(200)
    texts = [b"%d compresses well\n" % i * 100000 for i in range(2)]
    size = len(texts[0])
    toystore("class", bucket.name, "--compress", "off")
    ids = [put(bucket, "d/k", text) for text in texts]
    before = report("du", "--physical", bucket.name)
    equal((before["logical_bytes"], before["below"][0]["logical_bytes"]), (2 * size, 2 * size))
    assert 6 * size <= before["physical_bytes"] < 6.2 * size, before
    toystore("class", bucket.name + "/d", "--compress", "on")
    equal(report("class", bucket.name + "/d", "--rewrite")["bytes"], 2 * size)
    equal(report("class", bucket.name, "--rewrite")["bytes"], 0)
    assert report("du", "--physical", bucket.name)["physical_bytes"] < size
    assert [get(bucket, "d/k", version).body for version in ids] == texts
    equal(history(bucket), [("d/k", ids[1]), ("d/k", ids[0])])
    wait_for(lambda: report("du", bucket.name)["files"] == 2)


run(globals())
