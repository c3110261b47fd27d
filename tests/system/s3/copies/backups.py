"""Versioned buckets in full and incremental backups."""

import json
import os
import subprocess
import tarfile

from buckets import LARGE, Bucket, change_history, equal, make_history, weaken_locks
from sites import far, near, says


def back_up(chain, directory="/", *options):
    os.makedirs(chain, exist_ok=True)
    name = f"{chain}/{len(os.listdir(chain)) + 1}.tar"
    near.run("backup", name, directory, "--index", f"{chain}.index", *options)
    return name


def usage(site, name):
    counted = json.loads(site.run("du", name, "--json"))
    return counted["bytes"], counted["files"]


source, ids = make_history(near, "source")
first = back_up("chain", "source")
assert os.path.getsize(first) < 2.5 * LARGE, "the current version is in the archive twice"
subprocess.run(["tar", "-tf", first], check=True, stdout=subprocess.DEVNULL)

# ---- a full restore; rules only on request
says(far.run("restore", first, "copy"), "lifecycle rules are restored, but disabled")
copy = Bucket(far, "copy")
equal(copy, source)
assert copy.rule_states() == ["Disabled"]
assert usage(far, "copy") == usage(near, "source"), (usage(far, "copy"), usage(near, "source"))
copy.s3("DELETE", "vault/ä b", {"versionId": ids["retained"]}).expect(403)
says(far.run("restore", first, "copy", "--lifecycle"), "lifecycle rules are active now")
equal(copy, source)
assert copy.rule_states() == ["Enabled"]
says(far.run("restore", first, status=1), "give a DIR")

# ---- increments
assert tarfile.open(back_up("chain", "source")).getnames() == []
change_history(source, ids)
assert os.path.getsize(back_up("chain", "source")) < 1.5 * LARGE
far.run("restore", "chain", "second")
equal(Bucket(far, "second"), source)
near.run("backup", "--live", "live.tar", "source")
far.run("restore", "live.tar", "live")
equal(Bucket(far, "live"), source)
far.run("restore", "live.tar", "below/the/top")
assert usage(far, "below") == usage(near, "source"), (usage(far, "below"), usage(near, "source"))

# ---- a restore in place brings deleted versions back, and keeps newer ones
before = source.state()
source.delete("a", ids["old"])
newer = source.put("early", "newer than the backup")
says(near.run("restore", "chain", "source", "--only", "a"), "own lifecycle rules are active")
assert [v for v in source.state() if v[0] == "a"] == [v for v in before if v[0] == "a"]
source.delete("early", newer)

# ---- no archive deletes a locked version or weakens its lock, and the chain goes on
locked = [v for v in source.state() if v[0].startswith("vault/")]
weaken_locks(source, ids)
back_up("chain", "source")
source.put("later", "after the refusal")
back_up("chain", "source")
says(far.run("restore", "chain", "third", status=1), "not deleted, because it is locked here",
     "its legal hold here stays", "refused 2 changes")
third = Bucket(far, "third")
assert [v for v in third.state() if v[0].startswith("vault/")] == locked
third.s3("GET", "later").expect(200)

# ---- a whole store: null versions, a deleted bucket, and a file in the place of one
plain = Bucket(near, "plain")
plain.s3("PUT").expect(200)
plain.set_versioning("Enabled")
plain.put("a", "one")
plain.set_versioning("Suspended")
plain.put("a", "the first null")
doomed = Bucket(near, "doomed")
doomed.s3("PUT").expect(200)
doomed.set_versioning("Enabled")
doomed.put("d/a", "one")
doomed.put("d/a", "two")
last_state = doomed.state()
back_up("store")
plain.put("a", "the second null")
source.put("a", "replaces the file that has an older version's data")
doomed.empty()
doomed.s3("DELETE").expect(204)
back_up("store")
far.run("restore", "store", "--only", "doomed")
assert Bucket(far, "doomed").state() == last_state
far.run("restore", "store", "--only", "source")
equal(Bucket(far, "source"), source)
says(far.run("restore", "store", "found", "--only", "source/a"), "only its current files")
doomed.s3("PUT").expect(200)
doomed.set_versioning("Enabled")
doomed.put("d/a", "three")
back_up("store")
plain.put("a", "the third null")
doomed.empty()
doomed.s3("DELETE").expect(204)
near.run("put", "doomed", "a file")
back_up("store")
for name in "doomed", "source":
    Bucket(far, name).empty()
far.run("restore", "store")
equal(Bucket(far, "plain"), plain)
assert far.run("get", "doomed") == "a file"

# ---- with --accept-loss, one failure does not end a chain
near.run("put", "tree/blocked", "file")
back_up("files", "tree")
near.run("put", "tree/second", "file")
back_up("files", "tree")
far.run("put", "tree/blocked/by", "a directory")
says(far.run("restore", "files", "tree", status=1), "were not restored")
far.run("get", "tree/second", status=1)
says(far.run("restore", "files", "tree", "--accept-loss", status=1), "1 files were not restored")
far.run("get", "tree/second")

# ---- a truncated archive stores no incomplete version
with tarfile.open(first) as archive:
    middle = next(m for m in archive if m.name.endswith(ids["large"])).offset_data + LARGE // 2
os.truncate(first, middle)
says(far.run("restore", first, "truncated", status=1), ids["large"])
assert ids["large"] not in [version for _, version, _, _ in Bucket(far, "truncated").listed()]
far.run("check")


# ---- a large file that S3 has not written keeps its ETag in every copy, until its contents change
def etag(site, bucket):
    return site.s3("HEAD", f"/{bucket}/file").expect(200).headers["ETag"]


seen = set()
for _ in range(2):
    subprocess.run([*near.command, "put", "plain/file"], input=os.urandom(LARGE), check=True)
    wanted = etag(near, "plain")
    near.run("backup", "plain.tar", "plain")
    far.run("restore", "plain.tar", "restored")
    near.mirror("plain", far, "mirrored")
    assert etag(far, "restored") == etag(far, "mirrored") == wanted and wanted not in seen
    seen.add(wanted)
near.run("snapshot", "plain")
near.run("rm", "plain/file")
near.run("undelete", "plain/file", "--at", "plain")
assert etag(near, "plain") == wanted
