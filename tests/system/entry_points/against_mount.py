"""against_mount.py MOUNT SEED STEPS HOST...: entry points against a mount.

Each random operation is made in two trees: in `actual` through HTTP, the command line, RPC or the
mount, and in `expected` with system calls on the mount. The results and the trees must be equal,
and every way of reading `actual` must report what stat does. The documented differences are
modelled: HTTP and RPC follow no symbolic links, and quotas refuse neither `toystore put` nor RPC.
"""
import errno
import hashlib
import io
import json
import os
import random
import stat
import struct
import sys
import tarfile
import time

from clients import command, rpc, web

MOUNT, SEED, STEPS, HOSTS = sys.argv[1], int(sys.argv[2]), int(sys.argv[3]), sys.argv[4:]
DIRECTORIES = ["", "", "plain/", "team/", "private/", "team/new/deep/", "to-team/", "large/"]
NAMES = ["small", "large", "linked", "acl", "link", "fifo", "a b", "new", "plain"]
SIZES = [0, 1, 700, 700, 32768, 32769, 90000, 300000, (1 << 20) + 1]
ONE_WRITE = 100000  # a mount stores such a write whole or not at all
RPC_VALUE_MAX = 1 << 20
KINDS = {stat.S_IFREG: "file", stat.S_IFDIR: "directory", stat.S_IFLNK: "symlink"}
RESULTS = {errno.ENOENT: "absent", errno.EISDIR: "directory", errno.ENOTDIR: "not a directory",
           errno.EDQUOT: "quota", errno.ENOTEMPTY: "not empty", errno.ELOOP: "loop"}
HTTP_STATUS = {"created": 201, "done": 204, "absent": 404, "directory": 409,
               "not a directory": 409, "condition": 412, "quota": 507}
RPC_OUTCOME = {"created": "OK", "done": "OK", "absent": "NOT-FOUND", "directory": "IS-DIRECTORY",
               "not a directory": "NOT-DIRECTORY", "condition": "CONFLICT"}
draw = random.Random(SEED)
history = []


def check(got, wanted, what):
    if got != wanted:
        print("\n".join(history[-15:]))
        sys.exit(f"seed {SEED}: {what}: {str(got)[:600]}, expected {str(wanted)[:600]}")


def eventually(look, what):
    """`look` returns a pair that becomes equal once the kernel's caches have expired."""
    end = time.monotonic() + 20
    while True:
        got, wanted = look()
        if got == wanted or time.monotonic() > end:
            return check(got, wanted, what)
        time.sleep(0.01)


def acl(user, mask):
    anyone = 0xffffffff
    entries = [(1, 7, anyone), (2, 6, user), (4, 0, anyone), (16, mask, anyone), (32, 0, anyone)]
    return struct.pack("<I", 2) + b"".join(struct.pack("<HHI", *entry) for entry in entries)


def some_id():
    return draw.choice([1000, 1001]) if os.environ["MAPS_ALL_IDS"] == "yes" else 0


def read(path):
    with open(path, "rb") as file:
        return file.read()


def write(path, data, flags=os.O_TRUNC):
    fd = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_NONBLOCK | flags, 0o666)
    try:
        os.write(fd, data)
    finally:
        os.close(fd)


def kind_of(path, follows=False):
    try:
        return KINDS.get(stat.S_IFMT(os.stat(path, follow_symlinks=follows).st_mode), "special")
    except OSError:
        return None


def attempt(action):
    try:
        return action() or "done"
    except OSError as error:
        return RESULTS.get(error.errno, errno.errorcode[error.errno])


digests = {}


def describe(top):
    """All that a mount shows of a tree, except for times and inode numbers."""
    facts, names_of = {}, {}
    for directory, directories, files in os.walk(top):
        for path in (os.path.join(directory, name) for name in directories + files):
            found, name = os.lstat(path), os.path.relpath(path, top)
            version = found.st_ino, found.st_mtime_ns, found.st_ctime_ns, found.st_size
            if stat.S_ISREG(found.st_mode) and version not in digests:
                digests[version] = hashlib.md5(read(path)).hexdigest()
            names_of.setdefault(found.st_ino, set()).add(name)
            facts[name] = (oct(found.st_mode), found.st_uid, found.st_gid, found.st_size,
                           found.st_nlink, names_of[found.st_ino],
                           os.readlink(path) if stat.S_ISLNK(found.st_mode) else digests.get(version),
                           {key: os.getxattr(path, key, follow_symlinks=False)
                            for key in os.listxattr(path, follow_symlinks=False)})
    return facts


class Trees:
    def __init__(self, name):
        self.key, self.twin = f"{name}/actual", f"{name}/expected"
        self.actual, self.expected = f"{MOUNT}/{self.key}", f"{MOUNT}/{self.twin}"
        self.full, self.names, self.lost_a_name = False, {}, set()
        user = some_id()
        for top in self.actual, self.expected:
            for directory in "plain", "team", "private":
                os.makedirs(f"{top}/{directory}")
            os.chown(f"{top}/team", 0, user)
            os.chmod(f"{top}/team", 0o2770)
            os.setxattr(f"{top}/private", "system.posix_acl_default", acl(user, 7))
            for file, size in ("small", 10), ("large", 200000), ("linked", 10), ("acl", 10), \
                    ("ballast", 2 << 20):
                write(f"{top}/{file}", b"x" * size)
                os.chown(f"{top}/{file}", user, user)
                os.chmod(f"{top}/{file}", 0o600)
            os.link(f"{top}/linked", f"{top}/team/linked")
            os.setxattr(f"{top}/acl", "system.posix_acl_access", acl(user, 6))
            os.symlink("team/linked", f"{top}/link")
            os.symlink("../new", f"{top}/plain/link")
            os.symlink("team", f"{top}/to-team")
            os.mkfifo(f"{top}/fifo")

    def both(self, action):
        got, wanted = (attempt(lambda top=top: action(top)) for top in (self.actual, self.expected))
        check(got, wanted, "the mount disagrees with itself")

    def compare(self):
        def differences():
            try:
                actual, expected = describe(self.actual), describe(self.expected)
            except OSError as error:
                return error, None
            names = [n for n in actual.keys() | expected.keys() if actual.get(n) != expected.get(n)]
            return {n: actual.get(n) for n in names}, {n: expected.get(n) for n in names}
        eventually(differences, "the trees differ")

    def is_settled(self, name):
        """When a file loses a name, its record is rewritten in the background, and so gets another
        version. Only files that never lost one have a version that the test can rely on."""
        try:
            return os.lstat(f"{self.actual}/{name}").st_ino not in self.lost_a_name
        except OSError:
            return True

    def keeps_version(self, name):
        """Will a put's version last? A file that replaces a link or FIFO arrives by a rename."""
        kind = kind_of(f"{self.actual}/{name}")
        return kind is None or (kind == "file" and self.is_settled(name))

    def note_names(self):
        names = {os.lstat(f"{self.actual}/{name}").st_ino: facts[5]
                 for name, facts in describe(self.actual).items()}
        self.lost_a_name |= {ino for ino in names if not self.names.get(ino, set()) <= names[ino]}
        self.names = names

    def contents(self):
        return draw.randbytes(draw.choice([s for s in SIZES if s <= ONE_WRITE or not self.full]))

    # ---- what a program on a mount would do ----

    def below_link(self, name):
        parts = name.split("/")
        return any(os.path.islink("/".join([self.expected] + parts[:i])) for i in range(1, len(parts)))

    def model_put(self, name, data, follows, holds):
        path = f"{self.expected}/{name}"
        if not follows and self.below_link(name):
            return "not a directory"
        if follows and os.path.islink(path):
            path = os.path.realpath(path)
        else:
            try:
                os.makedirs(os.path.dirname(path), exist_ok=True)
            except FileExistsError:
                return "not a directory"
        kind = kind_of(path)
        if kind != "directory" and not holds:
            return "condition"
        if kind == "special" or (kind == "symlink" and not follows):
            write(path + ".new", data)
            os.rename(path + ".new", path)
        else:
            write(path, data)
        return "done" if kind else "created"

    def model_remove(self, name, follows, holds):
        path = f"{self.expected}/{name}"
        kind = kind_of(path)
        if kind is None or (not follows and self.below_link(name)):
            return "absent"
        if kind != "directory" and not holds:
            return "condition"
        return os.rmdir(path) if kind == "directory" and follows else os.unlink(path)

    # ---- operations ----

    def change_by_mount(self, name):
        other, user, data = some_name(), some_id(), self.contents()
        mode, when = draw.choice([0o600, 0o755, 0o2750]), draw.randrange(-10**18, 10**18)
        target = os.path.relpath(f"/{other}", os.path.dirname(f"/{name}"))
        changes = {
            "write": lambda top: write(f"{top}/{name}", data),
            "append": lambda top: write(f"{top}/{name}", data, os.O_APPEND),
            "chmod": lambda top: os.chmod(f"{top}/{name}", mode),
            "chown": lambda top: os.chown(f"{top}/{name}", user, user),
            "utime": lambda top: os.utime(f"{top}/{name}", ns=(when, when)),
            "acl": lambda top: os.setxattr(f"{top}/{name}", "system.posix_acl_access", acl(user, 4)),
            "xattr": lambda top: os.setxattr(f"{top}/{name}", "user.tag", data[:20]),
            "link": lambda top: os.link(f"{top}/{other}", f"{top}/{name}", follow_symlinks=False),
            "symlink": lambda top: os.symlink(target, f"{top}/{name}"),
            "mkdir": lambda top: os.mkdir(f"{top}/{name}"),
            "rename": lambda top: os.rename(f"{top}/{other}", f"{top}/{name}")}
        what = draw.choice(sorted(changes))
        # A link that moves to another depth could lead out of its tree.
        if what in ("link", "rename") and kind_of(f"{self.actual}/{other}") != "file":
            return
        if what == "symlink" and self.below_link(name):
            return
        history.append(f"mount {what} {name} {other} {len(data)}")
        self.both(changes[what])

    def condition(self, name, version_of):
        """Draws a condition; returns its kind, a version, and whether it holds."""
        kind = None if self.below_link(name) else kind_of(f"{self.expected}/{name}")
        choices = [None, None] + (["absent"] if kind not in ("directory",) else [])
        version = version_of() if kind == "file" and self.is_settled(name) else None
        choice = draw.choice(choices + (["current", "stale"] if version else []))
        if choice == "stale":
            self.both(lambda top: os.utime(f"{top}/{name}"))
        return choice, version, choice != "stale" and (choice != "absent" or kind is None)

    def change_by_http(self, name, host, removes):
        key = f"{self.key}/{name}"
        choice, tag, holds = self.condition(name, lambda: web(host, "HEAD", key)[1]["ETag"])
        headers = {None: {}, "absent": {"If-None-Match": "*"}}.get(choice, {"If-Match": tag})
        data, chunked = self.contents(), draw.random() < 0.3
        history.append(f"HTTP {'DELETE' if removes else 'PUT'} {name} {len(data)} {choice} {chunked}")
        keeps_version = self.keeps_version(name)
        if removes:
            wanted = attempt(lambda: self.model_remove(name, False, holds))
            status, _, text = web(host, "DELETE", key, headers=headers)
        else:
            wanted = attempt(lambda: self.model_put(name, data, False, holds))
            status, got, text = web(host, "PUT", key, iter([data]) if chunked else data, headers)
            if status < 300 and keeps_version:
                check(got["ETag"], web(host, "HEAD", key)[1]["ETag"], "the ETag of the PUT")
        check(status, HTTP_STATUS[wanted], f"HTTP said {text}")

    def change_by_command(self, name, host, removes):
        data = self.contents()
        history.append(f"toystore {'rm' if removes else 'put'} {name} {len(data)}")
        got = command(host, "rm" if removes else "put", f"{self.key}/{name}", data=data)
        if removes:
            wanted = attempt(lambda: self.model_remove(name, True, True))
        else:
            wanted = attempt(lambda: self.model_put(name, data, True, True))
        if wanted == "quota":
            status = command(host, "put", f"{self.twin}/{name}", data=data).returncode
            check(status in (0, 1), True, "a quota refuses the command")
            wanted = "absent" if status else "done"
        check(got.returncode, 0 if wanted in ("done", "created") else 1, f"it said {got.stderr}")

    def change_by_rpc(self, name, host, removes):
        key = f"{self.key}/{name}"
        choice, context, holds = self.condition(
            name, lambda: rpc(host, "CoordinateGet", key).get("context"))
        if removes and choice == "absent":
            choice, holds = None, True
        options = {None: {}, "absent": {"if_absent": True}}.get(choice, {"if_match": context})
        options["durable"] = draw.random() < 0.2
        data = self.contents()[:RPC_VALUE_MAX]
        keeps_version = self.keeps_version(name)
        history.append(f"RPC {'delete' if removes else 'put'} {name} {len(data)} {choice}")
        if removes:
            wanted = attempt(lambda: self.model_remove(name, False, holds))
            got = rpc(host, "CoordinateDelete", key, options)
        else:
            wanted = attempt(lambda: self.model_put(name, data, False, holds))
            got = rpc(host, "CoordinatePut", key, data, options)
        if wanted == "quota":
            check(rpc(host, "CoordinatePut", f"{self.twin}/{name}", data)["outcome"], "OK", wanted)
            wanted = "done"
        check(got["outcome"], RPC_OUTCOME[wanted], "the outcome")
        if got["outcome"] == "OK" and not removes and keeps_version:
            check(got["context"], rpc(host, "CoordinateGet", key)["context"], "the put's context")

    # ---- reading ----

    def check_file(self, name, host):
        path, key = f"{self.actual}/{name}", f"{self.key}/{name}"
        data = read(path) if kind_of(path, follows=True) == "file" else None
        got = command(host, "get", key)
        check((got.returncode, got.stdout), (1, b"") if data is None else (0, data), f"get {name}")
        status, headers, body = web(host, "GET", key)
        if data is None or os.path.islink(path) or self.below_link(name):
            check(status in (307, 404, 409), True, f"GET {name} gives {status}")
            return
        check((status, body), (200, data), f"GET {name}")
        mtime = time.gmtime(os.stat(path).st_mtime_ns // 10**9)
        check(headers["Last-Modified"], time.strftime("%a, %d %b %Y %H:%M:%S GMT", mtime), name)
        if len(data) <= RPC_VALUE_MAX:
            check(rpc(host, "CoordinateGet", key).get("value"), data, f"CoordinateGet {name}")

    def stats(self, directory):
        path = os.path.join(self.actual, directory)
        return {name: os.lstat(os.path.join(path, name)) for name in os.listdir(path)}

    def check_listings(self, directory, host):
        key = os.path.normpath(f"{self.key}/{directory}")

        def by_http():
            entries = json.loads(web(host, "GET", key + "/")[2])["entries"]
            return ({e["name"]: (e["kind"], e["size"], e["mtime_ms"]) for e in entries},
                    {name: (KINDS.get(stat.S_IFMT(s.st_mode), "special"), s.st_size,
                            s.st_mtime_ns // 10**6) for name, s in self.stats(directory).items()})

        def by_command():
            lines = command(host, "ls", "-l", key).stdout.decode().splitlines()
            return (sorted(line.split()[0] for line in lines),
                    sorted(stat.filemode(s.st_mode) for s in self.stats(directory).values()))

        eventually(by_http, f"the listing of {key}")
        eventually(by_command, f"ls -l {key}")

    def check_archive(self, host):
        def archived():
            body = web(host, "GET", self.key + "/", query="?tar")[2]
            got, wanted = {}, {}
            with tarfile.open(fileobj=io.BytesIO(body)) as archive:
                for entry in archive:
                    data = archive.extractfile(entry).read() if entry.isreg() else entry.linkname
                    exact = entry.pax_headers.get("mtime", str(entry.mtime))
                    got[entry.name] = (entry.mode, entry.uid, entry.gid, round(float(exact), 3), hash(data))
            for name in describe(self.actual):
                path = f"{self.actual}/{name}"
                s, kind = os.lstat(path), kind_of(path)
                data = read(path) if kind == "file" else os.readlink(path) if kind == "symlink" else ""
                # The archive has no ACLs. Those of this test have a named user, and group::---.
                mode = stat.S_IMODE(s.st_mode)
                if "system.posix_acl_access" in os.listxattr(path, follow_symlinks=False):
                    mode &= ~0o077 | mode >> 3 & os.getxattr(path, "system.posix_acl_access")[14]
                wanted[name] = (mode, s.st_uid, s.st_gid,
                                round(s.st_mtime_ns / 10**9, 3), hash(data))
            return set(got.items()) - set(wanted.items()), set(wanted.items()) - set(got.items())
        eventually(archived, "the archive")

    def run(self, steps):
        for _ in range(steps):
            name, host = some_name(), draw.choice(HOSTS)
            self.note_names()
            change = draw.choice([self.change_by_http, self.change_by_http, self.change_by_command,
                                  self.change_by_rpc, None, None])
            if change:
                change(name, host, draw.random() < 0.25)
            else:
                self.change_by_mount(name)
            self.compare()
            self.check_file(name, draw.choice(HOSTS))
        for directory, _, _ in os.walk(self.actual):
            self.check_listings(os.path.relpath(directory, self.actual), draw.choice(HOSTS))
        self.check_archive(draw.choice(HOSTS))

    def set_quota(self, size):
        for key in self.key, self.twin:
            check(command(HOSTS[0], "quota", key, size).returncode, 0, f"quota {key}")

    def wait_until_full(self):
        def refuses(top):
            result = attempt(lambda: os.mkdir(f"{top}/probe"))
            if result == "done":
                os.rmdir(f"{top}/probe")
            return result
        eventually(lambda: ([refuses(self.actual), refuses(self.expected)], ["quota"] * 2), "a quota")
        self.full = True


def some_name():
    return draw.choice(DIRECTORIES) + draw.choice(NAMES)


os.umask(0o022)
unlimited, roomy, full = Trees("unlimited"), Trees("roomy"), Trees("full")
roomy.set_quota("10G")
full.set_quota("1M")
unlimited.run(STEPS)
roomy.run(STEPS // 2)
full.wait_until_full()
full.run(STEPS // 2)
