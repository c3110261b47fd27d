"""rollback.py NODE FAR_NODE STAGE: a stage of rollback.sh, on its client machine.

It verifies what the earlier stages have stored, changes and removes some of that, adds more, and verifies again. Each
change of the directory `data` is also made in the local directory `model`."""
import errno
import json
import os
import pickle
import random
import subprocess
import sys
import time
from pathlib import Path
from typing import Callable

os.environ.update(AWS_ACCESS_KEY_ID="admin-key", AWS_SECRET_ACCESS_KEY="admin-key-for-tests")
from buckets import Bucket, change_history, equal, make_history  # noqa: E402
from sites import far, near  # noqa: E402

STAGES = ["old", "held", "back", "again", "finished"]
STAGE = sys.argv[3]
EARLIER = STAGES[:STAGES.index(STAGE)]
MOUNT, MODEL = Path("/mnt/toy"), Path("model")


def run(*words: str | Path) -> str:
    return subprocess.run(words, check=True, stdout=subprocess.PIPE, text=True).stdout


def eventually(check: Callable[[], None]) -> None:
    deadline = time.monotonic() + 120
    while time.monotonic() < deadline:
        try:
            return check()
        except AssertionError:
            time.sleep(1)
    return check()


def contents(name: str, size: int) -> bytes:
    return random.Random(STAGE + name).randbytes(size // 2).ljust(size, b"x")


def change_tree(top: Path) -> None:
    for area in top / "plain", top / "coded", top / "limited":
        own = area / STAGE
        own.mkdir(parents=True)
        for size in 0, 100, 20_000, 300_000, 2_500_000:
            (own / str(size)).write_bytes(contents(str(size), size))
        os.link(own / "300000", own / "hard")
        os.symlink("100", own / "soft")
        os.setxattr(own / "100", "user.stage", STAGE.encode())
        run("setfacl", "-m", "u:1234:r", own / "20000")
        run("cp", own / "2500000", own / "clone")
        for number in range(40):
            (area / f"{number}-{STAGE}").write_bytes(contents(str(number), 1000))
        if EARLIER:
            last = (area / EARLIER[-1]).rename(own / "moved")
            (last / "2500000").unlink()
            os.truncate(last / "hard", 200_000)
            for number in range(0, 40, 3):
                (area / f"{number}-{EARLIER[-1]}").unlink()
        if len(EARLIER) > 1:  # a name that the other release has deleted
            (area / f"0-{EARLIER[-2]}").write_text(STAGE)
    # This file needs extent pages. The restore of release 0.3.0 crashes on several thousand ranges of data.
    image = os.open(top / "image", os.O_WRONLY | os.O_CREAT, 0o644)
    for number, block in enumerate(random.Random(STAGE).sample(range(12000), 1000)):
        os.pwrite(image, contents(str(block), 256), block * 512)
        if number % 500 == 499:
            os.fsync(image)
    os.close(image)


def write_delegated(top: Path) -> None:
    (top / f"tree-{STAGE}").mkdir()
    for number in range(20):
        (top / f"tree-{STAGE}/{number}").write_bytes(contents("delegated", 5000 * number))
    run("sync", top / f"tree-{STAGE}")


def change_files() -> None:
    for top in MODEL, MOUNT / "data":
        change_tree(top)
    for top in MODEL, Path("/mnt/delegate/data"):
        write_delegated(top)
    for name in "s3", "command":
        (MODEL / f"limited/{name}-{STAGE}").write_text(STAGE * 15000)
    near.s3("PUT", f"/data/limited/s3-{STAGE}", body=STAGE * 15000).expect(200)
    near.run("put", f"data/limited/command-{STAGE}", STAGE * 15000)
    if EARLIER:
        (MOUNT / f"data/limited/command-{EARLIER[-1]}").unlink()
        near.run("undelete", f"data/limited/command-{EARLIER[-1]}")
    run("find", MOUNT / "data", "!", "-type", "l", "-exec", "sync", "{}", "+")


def change_buckets(memory: dict) -> None:
    """Each stage also completes the multipart upload of the one before."""
    _, memory["ids", STAGE] = make_history(near, f"bucket-{STAGE}")
    path = f"/bucket-{STAGE}/parts"
    query = {"uploadId": near.s3("POST", path, {"uploads": ""}).expect(200).texts("UploadId")[0]}
    etag = near.s3("PUT", path, {**query, "partNumber": 1}, None, contents("part", 100_000)).expect(200).headers["ETag"]
    memory["upload", STAGE] = (path, query, None, "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber>"
                               f"<ETag>{etag}</ETag></Part></CompleteMultipartUpload>")
    for last in EARLIER[-1:]:
        near.s3("POST", *memory["upload", last]).expect(200)
        change_history(Bucket(near, f"bucket-{last}"), memory["ids", last])
    for stage in *EARLIER[-1:], STAGE:
        memory["state", stage] = Bucket(near, f"bucket-{stage}").state()


def expect_tree(model: Path | str, copy: Path) -> None:
    differences = run("rsync", "-nrlpHAXci", "--delete", "--filter=-x user.s3.*", f"{model}/", f"{copy}/")
    assert not differences, f"{copy} differs from {model}:\n{differences}"


def verify_listings() -> None:
    for area in "plain", "coded", "limited":
        names = sorted(os.listdir(MODEL / area))
        assert sorted(name.rstrip("/") for name in near.run("ls", f"data/{area}").split()) == names, area
        page = near.s3("GET", "/data", {"list-type": 2, "prefix": f"{area}/", "delimiter": "/"}).expect(200)
        keys = page.texts("Contents/Key") + page.texts("CommonPrefixes/Prefix")
        assert sorted(key.split("/")[1] for key in keys if key != f"{area}/") == names, keys


def verify_usage() -> None:
    sizes = {path.lstat().st_ino: path.lstat().st_size for path in (MODEL / "limited").rglob("*") if not path.is_dir()}
    expected = sum(-(-size // 512) * 512 for size in sizes.values())
    du, quota = (json.loads(run(*near.command, name, "--json", "data/limited")) for name in ("du", "quota"))
    quota = quota[0] if isinstance(quota, list) else quota
    assert expected == du["bytes"] == quota["bytes_used"], (expected, du, quota)


def verify_quota_refuses() -> None:
    try:
        with open(MOUNT / "full/more", "ab") as file:
            file.write(bytes(2 << 20))
    except OSError as error:
        assert error.errno == errno.EDQUOT, error
    else:
        raise AssertionError("the quota is not enforced")


def verify(memory: dict, stages: list[str]) -> None:
    expect_tree(MODEL, MOUNT / "data")
    verify_listings()
    eventually(verify_usage)
    eventually(verify_quota_refuses)
    for stage in stages:
        expect_tree(f"model-{stage}", MOUNT / f".toystore/at/{stage}/data")
        bucket = Bucket(near, f"bucket-{stage}")
        assert bucket.state() == memory["state", stage], stage
        bucket.s3("DELETE", "vault/ä b", {"versionId": memory["ids", stage]["held"]}).expect(403)
    if "held" in stages:
        expect_tree("model-held", MOUNT / "copy-held")


def continue_copies() -> None:
    """Each chain of backups and each mirror is continued, and restored, by the other release."""
    for source in "data", *(f"bucket-{stage}" for stage in (*EARLIER[-1:], STAGE)):
        os.makedirs(f"backups/{source}", exist_ok=True)
        near.run("backup", f"backups/{source}/{len(EARLIER)}.tar", source, "--index", f"backups/{source}.index")
        far.run("restore", f"backups/{source}", f"{source}-at-{STAGE}")
        near.mirror(source, far, source)
        for copy in source, f"{source}-at-{STAGE}":
            if source == "data":
                expect_tree(MODEL, Path("/mnt/far", copy))
            else:
                equal(Bucket(far, copy), Bucket(near, source))


def set_up() -> None:
    for site in near, far:
        site.run("key", "add", "admin", "--import", "--bypass-governance")
    for directory, quota in ("data/limited", "1G"), ("full", "1M"):
        (MOUNT / directory).mkdir(parents=True)
        near.run("quota", directory, quota)


def main() -> None:
    memory = pickle.loads(Path("memory").read_bytes()) if EARLIER else {}
    if EARLIER:
        verify(memory, EARLIER)
    else:
        set_up()
    change_files()
    change_buckets(memory)
    near.run("snapshot", STAGE)
    run("cp", "-a", MODEL, f"model-{STAGE}")
    if STAGE == "held":
        near.run("cp", "-r", "data", "copy-held")
        near.run("cp", "-r", "data", "removed-held")
        assert "the upgrade of the cluster is not finished" in near.run("rm", "-r", "removed-held")
        near.run("repair")
    continue_copies()
    verify(memory, [*EARLIER, STAGE])
    Path("memory").write_bytes(pickle.dumps(memory))


main()
