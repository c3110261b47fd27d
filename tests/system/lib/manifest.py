"""manifest.py DIRECTORY: prints a line of JSON for each name below it, with all that a program can see
there. The manifests in tests/format-* were written so, in a mount with -o acl.

manifest.py DIRECTORY MANIFEST [ADDED]: what is otherwise than in the manifest? ADDED is what each regular
file has got at its end since: that changes its times, removes its stored ETag, and may take its set-id
bits."""
import hashlib
import json
import os
import stat
import sys


def facts_of(path, first_names, name, added):
    status = os.lstat(path)
    facts = {"path": name, "mode": oct(status.st_mode), "uid": status.st_uid, "gid": status.st_gid,
             "mtime_ns": status.st_mtime_ns}
    if not stat.S_ISDIR(status.st_mode):
        facts["nlink"] = status.st_nlink
        if status.st_nlink > 1:
            facts["same_as"] = first_names.setdefault(status.st_ino, name)
    if stat.S_ISREG(status.st_mode):
        with open(path, "rb") as file:
            content = file.read()
        facts["size"] = status.st_size - len(added)
        facts["sha256"] = hashlib.sha256(content.removesuffix(added)).hexdigest()
    elif stat.S_ISLNK(status.st_mode):
        facts["target"] = os.readlink(path)
    elif stat.S_ISCHR(status.st_mode):
        facts["rdev"] = status.st_rdev
    xattrs = {key: os.getxattr(path, key, follow_symlinks=False).hex()
              for key in os.listxattr(path, follow_symlinks=False)}
    return facts | ({"xattrs": xattrs} if xattrs else {})


def read_tree(top, added=b""):
    found, first_names = [], {}
    for where, directories, files in os.walk(top):
        directories.sort()
        for name in sorted(directories + files):
            path = os.path.join(where, name)
            found.append(facts_of(path, first_names, os.path.relpath(path, top), added))
    return found


def read_manifest(path):
    with open(path) as lines:
        return [json.loads(line) for line in lines]


def by_path(entries, without):
    return {entry["path"]: {key: value for key, value in entry.items() if key not in without}
            for entry in entries}


if len(sys.argv) == 2:
    print("\n".join(sorted(json.dumps(facts, sort_keys=True) for facts in read_tree(sys.argv[1]))))
    sys.exit()
added = os.fsencode(sys.argv[3]) if len(sys.argv) > 3 else b""
without = {"mtime_ns", "mode"} if added else set()
wanted, got = by_path(read_manifest(sys.argv[2]), without), by_path(read_tree(sys.argv[1], added), without)
if added:
    for facts in wanted.values():
        facts.get("xattrs", {}).pop("user.s3.etag", None)
otherwise = [path for path in sorted(wanted | got) if wanted.get(path) != got.get(path)]
for path in otherwise:
    print(f"{path!r}: {got.get(path)!r:.200}, not {wanted.get(path)!r:.200}")
sys.exit(1 if otherwise or not wanted else 0)
