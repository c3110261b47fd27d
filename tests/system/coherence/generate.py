"""Draws the setup and the steps of a seed.

Each sequence has its own habits: a few sizes, ways and mounts. It thus repeats one combination often enough to meet a
race, while the sequences together cover all combinations."""
import itertools
import os
import random
from collections.abc import Iterator, Sequence as Choices
from typing import TypeVar

import calls
from oracle import Kind
from sequence import Sequence
from steps import INLINE_LIMIT, KIB, MAX_FILE_SIZE, MIB, MOUNTS, Setup, Step

T = TypeVar("T")

OPTIONS = ("", "delegate", "export", "cache=none")
LIMITS = ((512, 4096, 8192), (4096, INLINE_LIMIT), (4096, INLINE_LIMIT, 64 * KIB), (INLINE_LIMIT, 256 * KIB),
          (4096, INLINE_LIMIT, 256 * KIB, MIB, 2 * MIB))
MODES = (0o600, 0o640, 0o644, 0o664, 0o666)
INSPECTIONS = ("fstat", "seek_end", "seek_data", "seek_hole")
MAX_KEPT_HANDLES = 5


def setup_of(seed: int) -> Setup:
    """Any 4 seeds in a row have all options, and any 16 have all setups."""
    return Setup(nodes=3 if (seed + seed // 4) % 2 else 1, options=OPTIONS[seed % 4],
                 snapshots=(seed // 2 + seed // 8) % 2)


class Generator:
    """Yields steps for a running sequence, whose state it reads to propose steps that are likely to be possible."""

    def __init__(self, rng: random.Random, sequence: Sequence) -> None:
        self.rng, self.sequence = rng, sequence
        self.numbers = itertools.count(1)
        self.names = ("f", "g")[:rng.choice((1, 1, 1, 2))]
        self.mounts = MOUNTS[:rng.choice((2, 2, 2, 3))]
        self.mount = MOUNTS[0]  # it has made the directory, and may hold its delegation
        self.mobility = rng.choice((0.05, 0.3, 0.6, 0.6))
        self.write_only = rng.choice((0, 0.3, 0.7))  # such descriptors bypass the page cache
        self.limits = rng.choice(LIMITS)
        self.writes = self.some([*calls.WRITES, "append", "append", "mapping", "truncate", "truncate"])
        self.reads = self.some([*calls.READS, *INSPECTIONS, "read", "fstat"])
        actions = {self.keep_open: 2, self.close_kept: 1, self.write_kept: 4, self.read_kept: 5, self.write_once: 4,
                   self.read_once: 6, self.publish: 2, self.look_up: 2, self.set_attribute: 1.5, self.replace: 0.4,
                   self.remove: 0.3, self.upload: 0.5, self.download: 0.7, self.copy: 0.7, self.snapshot: 0.05,
                   self.append_on_two_mounts: 1.5 * ("append" in self.writes)}
        self.actions = list(actions)
        self.weights = [weight * rng.choice((0.2, 1, 1, 3)) for weight in actions.values()]

    def some(self, choices: Choices[T]) -> list[T]:
        return self.rng.sample(choices, self.rng.choice((2, 4, len(choices))))

    def chance(self, probability: float) -> bool:
        return self.rng.random() < probability

    def size(self) -> int:
        limit = self.rng.choice(self.limits)
        return self.rng.choice((self.rng.randint(1, 100), self.rng.randint(1, limit), limit + self.rng.randint(-1, 1)))

    def size_of(self, name: str) -> int:
        file = self.sequence.files.get(name)
        return len(file.history.latest.data) if file else 0

    def fill(self) -> int:
        return 0 if self.chance(0.03) else next(self.numbers)

    def steps(self) -> Iterator[Step]:
        while True:
            name = self.rng.choice(self.names)
            if name in self.sequence.files and self.chance(self.mobility):
                self.mount = self.rng.choice(self.mounts)
            file = self.sequence.files.get(name)
            if not file:
                yield from self.rng.choice((self.write_once, self.write_once, self.keep_open, self.upload))(name)
            elif not file.history.can_change(self.mount, Kind.APPEND, opens=True) and self.chance(0.4):
                yield from self.publish(name)
            else:
                yield from self.rng.choices(self.actions, self.weights)[0](name)

    def kept(self, name: str) -> list[int]:
        return [number for number, handle in self.sequence.handles.items()
                if handle.mount == self.mount and handle.file.name == name]

    def open(self, name: str, way: str) -> Step:
        if way.startswith("rw") and self.chance(self.write_only):
            way = way[1:]
        way += ",direct" * self.chance(0.1)
        if self.kept(name) and self.chance(0.15):
            return Step("reopen", next(self.numbers), source=self.rng.choice(self.kept(name)), way=way)
        way += ",create" * (name not in self.sequence.files or ("w" in way and self.chance(0.2)))
        return Step("open", next(self.numbers), mount=self.mount, name=name, way=way)

    def write(self, number: int, name: str, way: str) -> Iterator[Step]:
        size, length = self.size_of(name), self.size()
        offset = self.rng.choice((0, size, self.rng.randint(0, size), self.size()))
        if way == "truncate":
            yield Step("set", number, way=way, value=self.rng.choice((0, length, length, self.rng.randint(0, size))))
            return
        if way in calls.MAPPED_WAYS:
            if self.chance(0.4):  # makes a hole to write into
                yield Step("set", number, way="truncate", value=min(size + self.size(), MAX_FILE_SIZE))
            offset = self.rng.randrange(self.size_of(name) or 1)
            length = min(length, self.size_of(name) - offset)
        if way == "mapping":
            yield Step("map", number)
        offset = 0 if way in ("append", "seek_end") else offset
        yield Step("write", number, way=way, offset=offset, length=length, value=self.fill())
        if self.chance(0.3):
            yield from self.read(number, name)

    def range(self, name: str) -> tuple[int, int]:
        if self.chance(0.7):
            return 0, 0
        return self.rng.randint(0, self.size_of(name)), self.rng.choice((0, self.size()))

    def read(self, number: int, name: str) -> Iterator[Step]:
        way = "xattr" if self.chance(0.02) else self.rng.choice(self.reads)
        if number in self.sequence.handles and not self.sequence.handles[number].real.is_open:
            way = "mapping"
        if way not in calls.READS:
            yield Step("inspect", number, way=way)
            return
        if way == "mapping":
            yield Step("map", number)
        offset, length = self.range(name)
        yield Step("read", number, way=way, offset=offset, length=length)

    def keep_open(self, name: str) -> Iterator[Step]:
        if len(self.sequence.handles) >= MAX_KEPT_HANDLES:
            yield Step("close", self.rng.choice(list(self.sequence.handles)))
        step = self.open(name, self.rng.choice(("r", "rw", "rw,append" if "append" in self.writes else "rw")))
        yield step
        if self.chance(0.6):
            yield from self.read(step.handle, name)

    def close_kept(self, name: str) -> Iterator[Step]:
        if self.kept(name):
            number = self.rng.choice(self.kept(name))
            yield Step("detach" if self.sequence.handles[number].real.mapping and self.chance(0.5) else "close", number)

    def write_kept(self, name: str) -> Iterator[Step]:
        if not self.kept(name):
            yield from self.keep_open(name)
        if self.kept(name):
            number = self.rng.choice(self.kept(name))
            handle = self.sequence.handles[number]
            way = "append" if handle.flags & os.O_APPEND else self.rng.choice(self.writes)
            yield from self.write(number, name, way if handle.real.is_open else "mapping")

    def read_kept(self, name: str) -> Iterator[Step]:
        yield from self.read(self.rng.choice(self.kept(name)), name) if self.kept(name) else self.keep_open(name)

    def write_once(self, name: str) -> Iterator[Step]:
        way = self.rng.choice(self.writes)
        step = self.open(name, "rw,append" if way == "append" else "rw" + ",trunc" * self.chance(0.3))
        yield step
        for _ in range(self.rng.choice((1, 1, 1, 2, 3))):
            yield from self.write(step.handle, name, way)
        if self.chance(0.1):
            yield self.attribute_step(step.handle, name)
        yield Step("close", step.handle)

    def read_once(self, name: str) -> Iterator[Step]:
        step = self.open(name, "r")
        yield step
        for _ in range(self.rng.choice((1, 1, 2, 3))):
            yield from self.read(step.handle, name)
        yield Step("close", step.handle)

    def copy(self, name: str) -> Iterator[Step]:
        source, target = self.open(name, "r"), self.open(self.rng.choice(self.names), "rw")
        yield from (source, target)
        offset, length = self.range(name)
        yield Step("copy", target.handle, source.handle, offset=offset, length=length or MAX_FILE_SIZE,
                   value=self.rng.choice((0, self.size(), self.size_of(name))))
        yield from (Step("close", source.handle), Step("close", target.handle))

    def append_on_two_mounts(self, name: str) -> Iterator[Step]:
        """Leaves both appends unpublished."""
        for self.mount in self.rng.sample(self.mounts, 2):
            appenders = [number for number in self.kept(name) if self.sequence.handles[number].flags & os.O_APPEND]
            if not appenders:
                step = self.open(name, "rw,append")
                appenders = [step.handle]
                yield step
            yield from self.write(appenders[0], name, "append")

    def publish(self, name: str) -> Iterator[Step]:
        pending = self.sequence.files[name].history.unpublished()
        if not pending:
            return
        change = self.rng.choice(pending)
        if self.chance(0.3):
            yield Step("await", mount=self.rng.choice([m for m in self.mounts if m != change.mount]), name=name)
        if change.handle in self.sequence.handles:
            syncs = ("fsync", "msync", "msync", "detach") if self.sequence.handles[change.handle].real.mapping else ()
            yield Step(self.rng.choice(("close", "fsync", "fsync", *syncs)), change.handle)
        elif self.sequence.files[name].history.unpublished():
            number = next(self.numbers)
            yield from (Step("open", number, mount=change.mount, name=name, way="r"), Step("fsync", number),
                        Step("close", number))

    def look_up(self, name: str) -> Iterator[Step]:
        way = self.rng.choices(("stat", "listing", "xattr"), (4, 2, 1))[0]
        yield Step("stat", mount=self.mount, name=name, way=way)

    def attribute_step(self, number: int, name: str) -> Step:
        values = {"chmod": self.rng.choice(MODES), "chown": self.rng.randint(0, 2), "xattr": next(self.numbers),
                  "utimes": self.rng.randrange(10**18, 2 * 10**18), "truncate": self.size()}
        way = self.rng.choice(["chmod", *values])
        if number:
            return Step("set", number, way=way, value=values[way])
        return Step("set", mount=self.mount, name=name, way=way, value=values[way])

    def set_attribute(self, name: str) -> Iterator[Step]:
        yield self.attribute_step(self.rng.choice([0, *self.kept(name)]), name)

    def replace(self, name: str) -> Iterator[Step]:
        yield Step("replace", mount=self.mount, name=name, length=self.size(), value=self.fill())

    def remove(self, name: str) -> Iterator[Step]:
        way = self.rng.choice(("", "", "rm", "http", "s3"))
        yield Step("remove", mount="" if way else self.mount, name=name, way=way)

    def upload(self, name: str) -> Iterator[Step]:
        yield Step("upload", name=name, way=self.rng.choice(("put", "http", "http", "s3", "s3")),
                   length=0 if self.chance(0.05) else self.size(), value=self.fill())

    def download(self, name: str) -> Iterator[Step]:
        offset, length = self.range(name)
        yield Step("download", name=name, way=self.rng.choice(("get", "http", "http", "s3", "s3")), offset=offset,
                   length=length)

    def snapshot(self, name: str) -> Iterator[Step]:
        yield Step("snapshot")

    def last_changes(self) -> Iterator[Step]:
        """Opens each file once more, without reading it, and then takes its name or its contents from any mount."""
        for name in list(self.sequence.files):
            yield from self.publish(name)
            self.mount = self.rng.choice(MOUNTS)
            yield self.open(name, self.rng.choice(("r", "rw")))
            self.mount = self.rng.choice(MOUNTS)
            yield from self.rng.choice((self.remove, self.remove, self.replace, self.upload))(name)

    def late_uses(self) -> Iterator[Step]:
        """Uses each open file after the grace period of its old data."""
        yield Step("reclaim")
        for number, handle in list(self.sequence.handles.items()):
            if self.chance(0.5):
                yield from self.write(number, handle.file.name, "append" if handle.flags & os.O_APPEND else "pwrite")
                yield Step("fsync", number)
            yield Step("read", number, way="pread" if handle.real.is_open else "mapping")
