"""The checks. during_faults() runs periodically in a thread of its own. before_stop() runs after the last fault,
while the workloads go on. after_faults() runs once at the end, when they have stopped. All raise Failure."""
import collections
import contextlib
import errno
import io
import os
import re
import shutil
import signal
import subprocess
import tarfile
import time

from bucket import Bucket
from cluster import Failure, describe, say, wait_for
from faults import FULL_DISKS_UNTIL
from oracle import digest
from workloads import WORKLOADS

CLOCK_SLACK_S = 6  # a timestamp may follow a clock that is up to 5 s ahead
PROGRESS_S = 60
NAMED_MAX = 6
CHAIN_LENGTH = 6
FAR = "far"  # the node of the mirror's cluster


def read_archive(archive):
    """A snapshot in the middle of a rename has both names, and the second is a hard link."""
    with tarfile.open(fileobj=io.BytesIO(archive)) as tar:
        return {member.name: digest(tar.extractfile(member).read()) for member in tar
                if member.isreg() or member.islnk()}


def read_directory(path, dir_fd=None):
    def fail(error):
        raise error
    tree = {}
    for directory, _, names, fd in os.fwalk(path, onerror=fail, dir_fd=dir_fd):
        for name in names:
            with open(os.open(name, os.O_RDONLY, dir_fd=fd), "rb") as file:
                tree[os.path.relpath(f"{directory}/{name}", path)] = digest(file.read())
    return tree


def interval_of(snapshot):
    return snapshot["us"] / 1e6 - CLOCK_SLACK_S, snapshot["us"] / 1e6 + CLOCK_SLACK_S


class Check:
    interval_s, brief_interval_s = 60, 3

    def __init__(self, soak):
        self.soak, self.cluster = soak, soak.cluster
        self.random = soak.random(type(self).__name__)
        self.counts = collections.Counter()

    def during_faults(self):
        pass

    def before_stop(self):
        pass

    def after_faults(self):
        pass

    def compare(self, what, tree, interval):
        """A write that a sloppy quorum has accepted enters snapshots only once it has reached its replicas."""
        earliest, latest = interval
        earliest = min([earliest, *(start for start, end in self.soak.outages if earliest <= end)])
        differences = self.soak.oracle.differences(tree, earliest, latest)
        if differences:
            raise Failure(f"{what} differs from the journal in {len(differences)} files: {differences[:4]}")

    def list_snapshots(self):
        """Returns the snapshots that contain the workloads' directories, or None after an error."""
        listed = self.cluster.report("history")
        if listed is None:
            return None
        return [snapshot for snapshot in listed if snapshot["names"] or interval_of(snapshot)[0] > self.soak.began]


class Workloads(Check):
    """Every workload made progress, and a new mount shows exactly what was acknowledged."""

    def before_stop(self):
        """On a slow machine, a short run may be over before the workloads have come this far."""
        def has_happened(name, event):
            self.soak.oracle.read_journals()
            return self.soak.oracle.events[name][event] > 0
        for name in WORKLOADS:
            wait_for(PROGRESS_S, lambda: has_happened(name, "acknowledged"), f"an operation of workload {name}")
        wait_for(PROGRESS_S, lambda: has_happened("capped", "EDQUOT"), "the quota to refuse a write")

    def after_faults(self):
        self.cluster.start_mount("fresh")
        self.compare("the live tree", read_directory(f"{self.soak.work}/fresh/tree"), (time.time(), time.time()))
        for name in WORKLOADS:
            events = self.soak.oracle.events[name]
            say(name, {event: count for event, count in events.items() if event != "begin"})
            self.counts["operations"] += events["acknowledged"]


class Snapshots(Check):
    """Takes and releases named snapshots. Every listed snapshot matches the journal, has no gap and never changes."""
    interval_s, brief_interval_s = 10, 1

    def __init__(self, soak):
        super().__init__(soak)
        self.named = {}  # name -> the start and end of the command that took it
        self.first_read = {}  # snapshot time -> tree

    def take(self):
        self.counts["attempted"] += 1
        name, began = f"s{self.counts['attempted']}", time.time()
        if self.cluster.run("snapshot", name).returncode == 0:
            self.named[name] = began, time.time()
            self.counts["taken within 2 s" if time.time() - began < 2 else "taken slowly"] += 1

    def release_surplus(self, listed):
        names = [name for snapshot in listed for name in snapshot["names"] if not name.startswith("mirror-")]
        if len(names) > NAMED_MAX:
            name = self.random.choice(names[1:])  # the oldest stays for the whole run
            self.named.pop(name, None)
            self.cluster.run("snapshot", "--release", name)

    def read(self, name):
        """Returns the snapshot's tree through a mount or the command line, or the text of an error."""
        if self.random.random() < 0.5:
            result = self.cluster.run("backup", "--at", name, "-", "tree")
            return read_archive(result.stdout) if result.returncode == 0 else describe(result)
        try:
            return read_directory(f"{self.soak.work}/reader/.toystore/at/{name}/tree")
        except OSError as error:
            if error.errno == errno.ENOENT and name in self.named:
                raise Failure(f"snapshot {name} exists, but the mount says: {error}") from error
            return str(error)

    def verify(self, snapshot):
        """Returns the text of the error if the snapshot could not be read."""
        name = (snapshot["names"] or [snapshot["time"]])[0]
        tree = self.read(name)
        if snapshot["gaps"] or (isinstance(tree, str) and "has lost this version" in tree):
            raise Failure(f"snapshot {name} has a gap: {tree if isinstance(tree, str) else snapshot}")
        if isinstance(tree, str):
            self.counts["unreadable"] += 1
            say(f"snapshot {name} could not be read: {tree}")
            return tree
        self.counts["read again" if snapshot["us"] in self.first_read else "read"] += 1
        first = self.first_read.setdefault(snapshot["us"], tree)
        changed = [f"{path}: {first.get(path)} -> {tree.get(path)}" for path in sorted({*first, *tree})
                   if first.get(path) != tree.get(path)]
        if changed:
            raise Failure(f"snapshot {name} changed in {len(changed)} files: {changed[:4]}")
        self.compare(f"snapshot {name}", tree, self.named.get(name) or interval_of(snapshot))
        return None

    def check_names(self, listed):
        missing = set(self.named) - {name for snapshot in listed for name in snapshot["names"]}
        if missing:
            raise Failure(f"named snapshots are not listed: {sorted(missing)}")

    def during_faults(self):
        self.counts["rounds"] += 1
        if self.counts["rounds"] % 4 == 1:
            self.take()
        listed = self.list_snapshots()
        if listed is None:
            return
        self.check_names(listed)
        if listed:
            unread = [snapshot for snapshot in listed if snapshot["us"] not in self.first_read]
            self.verify(unread[-1] if unread else self.random.choice(listed))
        self.release_surplus(listed)

    def after_faults(self):
        self.take()
        listed = self.list_snapshots()
        if not listed or not self.named:
            raise Failure("no snapshot is listed")
        self.check_names(listed)
        for snapshot in reversed(listed):
            error = self.verify(snapshot)
            if error and snapshot["us"] in [still["us"] for still in self.list_snapshots()]:
                raise Failure(f"snapshot {snapshot['time']} is listed but cannot be read: {error}")


class Holds(Check):
    """An open directory keeps an automatic snapshot readable after its place in the schedule has expired."""
    interval_s = 20

    def __init__(self, soak):
        super().__init__(soak)
        self.snapshot, self.fd, self.opened = None, None, 0

    def during_faults(self):
        if self.fd is not None or self.soak.progress() < FULL_DISKS_UNTIL + 0.05:
            return
        short_lived = [snapshot for snapshot in self.list_snapshots() or []
                       if not snapshot["names"] and snapshot["us"] % (300 * 10**6) != 0]
        if short_lived:
            self.snapshot, self.opened = short_lived[-1], time.time()
            try:
                self.fd = os.open(f"{self.soak.work}/reader/.toystore/at/{self.snapshot['time']}", os.O_RDONLY)
            except OSError as error:
                say(f"snapshot {self.snapshot['time']} could not be opened: {error}")

    def after_faults(self):
        if self.fd is None:
            if self.soak.seconds >= 600:
                raise Failure("no automatic snapshot could be held")
            return
        try:
            self.compare("the held snapshot", read_directory("tree", self.fd), interval_of(self.snapshot))
            self.counts["seconds held"] = round(time.time() - self.opened)
        except OSError as error:
            if self.soak.last_full_disk < self.opened - 60:
                raise Failure(f"the held snapshot {self.snapshot['time']} cannot be read: {error}") from error
        finally:
            os.close(self.fd)


class Backups(Check):
    """Writes chains of incremental backups. Restored into an empty cluster, a chain must match the journal at
    the time of its last backup that exited with status 0."""
    interval_s, brief_interval_s = 45, 4

    def __init__(self, soak):
        super().__init__(soak)
        self.chain, self.length, self.interval = f"{soak.work}/chain", 0, None

    def back_up(self):
        os.makedirs(self.chain, exist_ok=True)
        archive, began = f"{self.chain}/{self.length:04}.tar", time.time()
        result = self.cluster.run("backup", archive, "tree", "--index", f"{self.chain}/index")
        self.counts["written" if result.returncode == 0 else "failed"] += 1
        if result.returncode == 0:
            self.length, self.interval = self.length + 1, (began, time.time())
        else:
            say(f"backup: {describe(result)}")
        return result

    def restore_chain(self):
        node, data = "restored", self.cluster.data("restored")
        self.cluster.start_node(node, seeds=[])
        try:
            wait_for(60, lambda: self.cluster.is_settled(node, 1), "the node for the restore")
            self.cluster.must("restore", self.chain, node=node)
            tree = read_archive(self.cluster.must("backup", "-", node=node))
        finally:
            self.cluster.stop(node, signal.SIGTERM)
            for path in (data, *self.cluster.disks(node), self.chain):
                shutil.rmtree(path)
            self.length = 0
        self.counts["chains restored"] += 1
        self.compare("the restored backup", tree, self.interval)

    def during_faults(self):
        if self.back_up().returncode == 0 and self.length >= CHAIN_LENGTH:
            self.restore_chain()

    def after_faults(self):
        result = self.back_up()
        if result.returncode != 0:
            raise Failure(f"backup of a healthy cluster: {describe(result)}")
        self.restore_chain()


class Mirror(Check):
    """Mirrors the tree to another cluster, and kills some runs. After a run that exits with status 0, the
    receiver's cut must match the journal at a time during the run."""
    interval_s, brief_interval_s = 40, 4

    def __init__(self, soak):
        super().__init__(soak)
        self.cluster.start_node(FAR, seeds=[])
        wait_for(60, lambda: self.cluster.is_settled(FAR, 1), "the mirror's node")
        receiver = self.cluster.command("receive", "tree", node=FAR)
        self.words = ["mirror", "tree", "--state", f"{soak.work}/mirror.state", "--", *receiver]

    def kill_run(self):
        with subprocess.Popen(self.cluster.command(*self.words), stdin=subprocess.DEVNULL, stderr=subprocess.DEVNULL,
                              start_new_session=True) as sender:
            time.sleep(self.random.uniform(0.1, 2))
            self.counts["killed"] += sender.poll() is None
            with contextlib.suppress(ProcessLookupError):
                os.killpg(sender.pid, signal.SIGKILL)

    def mirror(self):
        began = time.time()
        result = self.cluster.run(*self.words)
        self.counts["confirmed" if result.returncode == 0 else "failed"] += 1
        if result.returncode == 0:
            interval = began, time.time()
            cut = re.search(r"mirror-\S+\.received", self.cluster.must("history", node=FAR).decode())[0]
            self.compare(f"the mirror's cut {cut}",
                         read_archive(self.cluster.must("backup", "--at", cut, "-", "tree", node=FAR)), interval)
        else:
            say(f"mirror: {describe(result)}")
        return result

    def during_faults(self):
        if self.random.random() < 0.3:
            self.kill_run()
            self.cluster.run("repair", node=FAR)  # the next run needs the staged files
        else:
            self.mirror()

    def after_faults(self):
        result = self.mirror()
        if result.returncode != 0:
            raise Failure(f"mirror of a healthy cluster: {describe(result)}")


class Uploads(Check):
    """A multipart upload stays unfinished through all faults and repairs, and is then completed."""
    KEY = "unfinished"

    def __init__(self, soak):
        super().__init__(soak)
        self.bucket = Bucket(soak.work)
        self.parts = [self.random.randbytes(size) for size in (5 << 20, 300000)]
        self.upload = self.bucket.upload(self.KEY, self.parts)

    def after_faults(self):
        self.cluster.run("repair")
        self.bucket.complete(self.KEY, *self.upload)
        if self.bucket.request("GET", self.KEY).body != b"".join(self.parts):
            raise Failure("the completed upload differs from its parts")
        self.bucket.request("DELETE", self.KEY)
        self.counts["aborted"] = self.bucket.abort_uploads()
