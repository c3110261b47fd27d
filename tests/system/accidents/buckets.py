"""The S3 side of the tree stories: a client that deletes unknown keys, and buckets with versions inside a tree."""
import hashlib
import os
import random
from collections.abc import Callable
from pathlib import Path

from arena import SITE
from changes import LARGE
from cluster import Cluster
from common import Failure, comes_true
from machines import S3_PORT, Machine
from s3client import Client, b64

VAULT, LEDGER = "vault", "ledger"
LOCK = {"x-amz-object-lock-mode": "COMPLIANCE", "x-amz-object-lock-retain-until-date": "2099-01-01T00:00:00Z"}


class Buckets:
    """Creates the bucket of the arenas, and a backup of a bucket with versions, of which all but one are locked."""

    def __init__(self, cluster: Cluster, asked: Machine, seed: int) -> None:
        self.cluster, self.asked = cluster, asked
        key = cluster.must(asked, "key", "add", "admin", "--json").json()
        self.client = Client(f"{asked.host}:{S3_PORT}", key["access_key"], key["secret_key"])
        self.archive = cluster.directory / "vault.tar"
        self.versions: dict[str, tuple[bytes, bool]] = {}  # the contents, and whether they are locked
        self.inspected = 0
        self.client.request("PUT", f"/{SITE}").expect(200)
        self.client.request("PUT", f"/{VAULT}", headers={"x-amz-bucket-object-lock-enabled": "true"}).expect(200)
        chance = random.Random(f"{seed} versions")
        for size, is_locked in (LARGE, True), (100, False), (300, True):
            content = chance.randbytes(size)
            headers = {"content-md5": b64(hashlib.md5(content).digest()), **(LOCK if is_locked else {})}
            stored = self.client.request("PUT", f"/{VAULT}/{LEDGER}", headers=headers, body=content).expect(200)
            self.versions[stored.headers["x-amz-version-id"]] = content, is_locked
        if chance.random() < 0.5:  # the archive then has the current version as a hard link
            os.link(cluster.mount_point / VAULT / LEDGER, cluster.mount_point / "a-link-to-the-ledger")
        cluster.must(asked, "backup", str(self.archive))

    def delete_unknown_keys(self, prefix: str, is_known: Callable[[str], bool]) -> list[str]:
        """Acts like a sync with --delete, on the paths below `prefix`. Returns the unknown ones."""
        keys = self.client.request("GET", f"/{SITE}", {"list-type": "2", "prefix": prefix}).expect(200).texts("Key")
        unknown = [key for key in keys if not is_known(key.removeprefix(prefix).rstrip("/"))]
        for key in unknown:
            self.client.request("DELETE", f"/{SITE}/{key}")
        return unknown

    def restore_vault(self, key: str) -> None:
        """Puts a bucket with all versions at KEY/vault."""
        self.cluster.must(self.asked, "restore", str(self.archive), key, "--only", VAULT)

    def verify_vault(self, directory: Path) -> None:
        """Moves a restored bucket to the top level, where S3 serves it, and compares its versions and locks."""
        self.inspected += 1
        name = f"inspected-{self.inspected}"
        directory.rename(self.cluster.mount_point / name)
        comes_true(10, lambda: self.client.request("HEAD", f"/{name}/{LEDGER}").status == 200)
        for version, (content, is_locked) in self.versions.items():
            found = self.client.request("GET", f"/{name}/{LEDGER}", {"versionId": version})
            if found.body != content:
                raise Failure(f"the bucket at {directory} has lost a version: HTTP status {found.status}")
            if (found.headers["x-amz-object-lock-mode"] == "COMPLIANCE") != is_locked:
                raise Failure(f"a version of the bucket at {directory} has another lock than its source")
