"""The journals of the workloads, and the file contents that they allow at a given time.

A journal is a file outside the mounts with one JSON object per line. Each path belongs to one workload, which
finishes an operation before it begins the next. File contents are represented by their digest, and an absent
file by None."""
import collections
import dataclasses
import hashlib
import json
import math
import threading
import time


def digest(content):
    return hashlib.md5(content).hexdigest()[:12] + f"/{len(content)}"


class Journal:
    def __init__(self, work, name):
        self.file = open(f"{work}/{name}.journal", "a", buffering=1, encoding="utf-8")

    def write(self, event, **details):
        self.file.write(json.dumps({"event": event, "time": time.time(), **details}) + "\n")


@dataclasses.dataclass
class Change:
    content: str | None
    atomic: bool  # if not, the path may have any content until the change is acknowledged
    began: float
    acknowledged: float = math.inf


class Oracle:
    def __init__(self, work, names):
        self.journals = {name: open(f"{work}/{name}.journal", "a+b") for name in names}
        self.changes = collections.defaultdict(list)  # path -> its changes, in order
        self.pending = {}  # workload -> the changes of its current operation
        self.events = collections.defaultdict(collections.Counter)  # workload -> event -> count
        self.lock = threading.Lock()

    def apply(self, name, entry):
        self.events[name][entry["event"]] += 1
        if entry["event"] == "begin":
            self.pending[name] = []
            for path, content in entry["result"].items():
                change = Change(content, path not in entry["not_atomic"], entry["time"])
                self.changes[path].append(change)
                self.pending[name].append(change)
        elif entry["event"] == "acknowledged":
            for change in self.pending[name]:
                change.acknowledged = entry["time"]

    def read_journals(self):
        with self.lock:
            for name, journal in self.journals.items():
                while (line := journal.readline()).endswith(b"\n"):
                    self.apply(name, json.loads(line))
                journal.seek(-len(line), 1)

    def allows(self, path, content, earliest, latest):
        for change in reversed(self.changes.get(path, [])):
            if change.began > latest:
                continue
            if change.acknowledged < earliest:
                return content == change.content
            if content == change.content or not change.atomic:
                return True
        return content is None

    def differences(self, tree, earliest, latest):
        """Describes each path of `tree` (path -> digest) whose content it had at no time in the interval."""
        self.read_journals()
        with self.lock:
            return [self.explain(path, tree.get(path), earliest, latest) for path in sorted({*self.changes, *tree})
                    if not self.allows(path, tree.get(path), earliest, latest)]

    def explain(self, path, content, earliest, latest):
        changes = self.changes.get(path, [])
        expected = [change.content for change in changes if change.acknowledged < earliest][-1:] or [None]
        written = [f"{change.began - latest:+.2f} s" for change in changes if change.content == content]
        return f"{path} is {content} (written at {written[-3:]}), expected {expected[0]}"
