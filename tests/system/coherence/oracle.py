"""Decides which versions of a file an observer may see. An observer is a mount, or SERVER for get, HTTP and S3.

A version is a set of changes, with the contents and attributes that the local file had after them. Every observation
must match one whole version, except that its mode and owner may be newer. Quotations are from toystore-semantics(7)."""
import dataclasses
import enum
import time
from collections import Counter, defaultdict
from collections.abc import Iterator
from dataclasses import dataclass

from steps import INLINE_LIMIT

SERVER = "server"
MAX_RACING_APPENDS = 4  # each order of them is a version
OLD_DATA_NS = 5 * 10**9
READ_BITS = 0o044  # "New read and set-ID permissions wait for an unpublished overwrite."


class Kind(enum.Enum):
    APPEND = enum.auto()  # with O_APPEND
    DATA = enum.auto()
    MAPPED = enum.auto()
    ATTRIBUTES = enum.auto()  # chmod, chown and utimes
    XATTR = enum.auto()


@dataclass(eq=False)
class Change:
    mount: str
    kind: Kind
    handle: int
    began_ns: int
    appended: bytes = b""
    empties: bool = False
    is_cached: bool = False  # it went through the kernel's pages
    sets_mtime: bool = False  # it is a utimes
    follows: frozenset["Change"] = frozenset()  # what was published, or made by the same mount, before this change
    mtime_ns: int | None = None  # known from utimes, or from the first observation


@dataclass(eq=False)
class Version:
    data: bytes
    mode: int
    owner: tuple[int, int]
    xattr: bytes | None  # empty if the file has none, and None if the manual leaves it open
    changes: frozenset[Change] = frozenset()
    modified_by: Change | None = None  # the change that set the mtime; None after racing appends
    ctime_ns: int | None = None  # known from the first observation
    optional_bits: int = 0  # of the mode


class History:
    """The versions of one file. Only `seen` and the times depend on observations, so a seed keeps its steps."""

    def __init__(self) -> None:
        self.changes: list[Change] = []
        self.versions: list[Version] = []
        self.published: set[Change] = set()
        self.revoked: set[Change] = set()  # changes that have removed a permission
        self.required: defaultdict[str, set[Change]] = defaultdict(set)  # what each observer must show
        self.seen: defaultdict[str, set[Change]] = defaultdict(set)  # what each observer has shown
        self.handles: Counter[str] = Counter()
        self.race: list[Change] = []  # appends of several mounts, whose order is still open
        self.removed_ns = 0

    @property
    def latest(self) -> Version:
        return self.versions[-1]

    def unpublished(self) -> list[Change]:
        return [change for change in self.changes if change not in self.published]

    def missed(self, mount: str) -> list[Change]:
        """Returns the published changes that the mount need not have shown yet."""
        return [change for change in self.changes if change in self.published and change not in self.required[mount]]

    def is_dirty_in_mapping(self) -> bool:
        return any(change.kind is Kind.MAPPED for change in self.unpublished())

    # What the manual promises.

    def reachable(self, observer: str) -> list[Version]:
        """An observer never goes back, because "a mount holds one version of a file at a time"."""
        floor = self.required[observer] | self.seen[observer]
        return [version for version in self.versions if version.changes >= floor]

    def permitted(self, observer: str) -> list[Version]:
        return [version for version in self.reachable(observer) if not self.lacks_appends(version)]

    def permitted_permissions(self, version: Version) -> list[Version]:
        """Returns the versions whose mode and owner may be shown with this one: "removed permissions at once"."""
        known = version.changes if self.removed_ns else version.changes | self.published | self.revoked
        floor = {change for change in known if change.kind is Kind.ATTRIBUTES}
        return [other for other in self.versions if other.changes >= floor]

    def permitted_xattrs(self, observer: str) -> list[Version]:
        """An open file keeps only its contents, so reading an extended attribute tells nothing about them."""
        return [version for version in self.versions if version.changes >= self.required[observer]]

    def lacks_appends(self, version: Version) -> bool:
        """"An open file shows remote appends at once." It may stay behind any other change, until the next open."""
        later = set(self.changes) - version.changes
        return not self.removed_ns and bool(later & self.published) and all(c.kind is Kind.APPEND for c in later)

    def on_open(self, observer: str) -> None:
        """"A write is visible at the next open after it is published", for all processes of that mount.

        A deleted file "may lack remote writes" for good."""
        if not self.removed_ns:
            self.required[observer] |= self.published

    def on_lookup(self, mount: str) -> None:
        """"Leases keep all caches current", so only an open file can keep a mount on an old version."""
        if not self.handles[mount]:
            self.on_open(mount)

    def on_observation(self, observer: str, matches: list[Version]) -> None:
        self.seen[observer] |= frozenset.intersection(*(version.changes for version in matches))

    def on_size_shown(self, mount: str) -> None:
        """After a stat or a read to the end, the kernel has the size that remote appends have produced."""
        later = set(self.changes) - self.required[mount]
        if not self.removed_ns and all(change.kind is Kind.APPEND for change in later):
            self.on_open(mount)

    def on_change(self, change: Change, result: Version) -> None:
        """"Within one mount, every process sees a change immediately." `result` is the state of the local file."""
        pending = self.unpublished()
        change.follows = frozenset(self.published | {other for other in pending if other.mount == change.mount})
        self.changes.append(change)
        self.required[change.mount].add(change)
        if self.race or any(other.mount != change.mount for other in pending):
            self.race = (self.race or pending) + [change]
            self.versions = [version for version in self.versions if version.changes.isdisjoint(self.race)]
            self.versions += self.orders_of_race(self.latest)
            return
        keeps_mtime = change.kind in (Kind.ATTRIBUTES, Kind.XATTR) and not change.sets_mtime
        result.modified_by = self.latest.modified_by if keeps_mtime else change
        result.changes = frozenset(self.changes)
        change.empties = change.kind is Kind.DATA and not result.data and any(old.data for old in self.versions)
        if change.kind is Kind.ATTRIBUTES:
            self.versions += list(self.overtaken_by(result))
        self.versions.append(result)

    def pending_overwrites(self) -> set[Change]:
        return {change for change in self.unpublished() if change.empties}

    def overtaken_by(self, result: Version) -> Iterator[Version]:
        """Yields old contents with the attributes of `result`, which are visible sooner than an overwrite."""
        attributes = [change for change in self.changes if change.kind is Kind.ATTRIBUTES]
        for old in self.versions:
            if not old.changes >= self.pending_overwrites() and old.changes >= self.published:
                times = [change for change in attributes if change not in old.changes and change.sets_mtime]
                yield dataclasses.replace(old, mode=result.mode, owner=result.owner, ctime_ns=None,
                                          changes=old.changes | set(attributes), optional_bits=READ_BITS,
                                          modified_by=times[-1] if times else old.modified_by)

    def on_revocation(self) -> None:
        """The last change is published, with the earlier writes of its mount unless they are an overwrite."""
        self.revoked.add(self.changes[-1])
        if not self.pending_overwrites() and not self.is_dirty_in_mapping():
            self.on_sync(self.changes[-1].mount)

    def orders_of_race(self, base: Version) -> Iterator[Version]:
        """"Concurrent appends lose no data." The last version yielded has them all."""
        for change in self.race:
            if change not in base.changes and change.follows <= base.changes:
                version = dataclasses.replace(base, data=base.data + change.appended, changes=base.changes | {change},
                                              modified_by=None, ctime_ns=None)
                yield version
                yield from self.orders_of_race(version)

    def on_race_decided(self, winner: Version) -> None:
        self.versions = [version for version in self.versions if version.changes != winner.changes] + [winner]
        self.race = []

    def on_sync(self, mount: str) -> None:
        """"A write is published at close and at fsync." """
        self.published.update(change for change in self.changes if change.mount == mount)

    def on_close(self, handle: int) -> None:
        """Publishes the version with the handle's last write. An emptied file follows "within 0.5 s" instead."""
        pending = self.unpublished()
        own = [c for c in pending if c.handle == handle and c.kind not in (Kind.ATTRIBUTES, Kind.XATTR)]
        if own and self.latest.data and not any(c.kind is Kind.MAPPED and c.handle != handle for c in pending):
            self.published |= own[-1].follows | {own[-1]}

    def may_have_lost_old_data(self, mount: str) -> bool:
        """An old version "stays readable" after one change in place, but "only for 5 s" after a further one."""
        missed = [change for change in self.changes if change not in self.required[mount] | self.seen[mount]
                  and change.kind not in (Kind.ATTRIBUTES, Kind.XATTR)]
        later = [change for change in missed if missed[0] in change.follows]
        return (any(time.time_ns() - change.began_ns > OLD_DATA_NS for change in later)
                and any(len(version.data) > INLINE_LIMIT for version in self.versions))

    # What the manual leaves open. The test skips such steps.

    def can_access(self, observer: str) -> bool:
        """A new name takes up to 100 ms. Dirty pages reach other mounts one by one: "the writer must call msync"."""
        if not self.published or self.is_dirty_in_mapping():
            return self.changes[-1].mount == observer
        return True

    def can_change(self, mount: str, kind: Kind, *, opens: bool = False) -> bool:
        """Only appends may race with another mount's changes, or start from a version that lacks some appends."""
        pending = self.unpublished()
        missed = [] if opens or not self.handles[mount] else self.missed(mount)
        if self.removed_ns:  # each mount has a file of its own from then on
            return not missed and set(+self.handles) == {mount} and all(c.mount == mount for c in pending)
        if any(kind is not Kind.APPEND or change.kind is not Kind.APPEND for change in missed):
            return False
        if self.race or any(change.mount != mount for change in pending):
            are_appends = all(change.kind is Kind.APPEND for change in pending) and kind is Kind.APPEND
            return are_appends and len(self.race or pending) < MAX_RACING_APPENDS
        return True

    def is_certain(self, mount: str) -> bool:
        """Returns whether the mount must show the latest version, which the local file has."""
        return not (self.removed_ns or self.race or self.missed(mount)) and self.can_change(mount, Kind.DATA)

    def has_cached_appends(self, mount: str) -> bool:
        """A read that ends within the kernel's size may get these without a request, at offsets that are not final."""
        return any(c.mount == mount and c.kind is Kind.APPEND and c.is_cached for c in self.unpublished())

    def can_use_cached_size(self, mount: str) -> bool:
        """Page faults, sendfile, splice and copy_file_range use the kernel's size, and send no request beyond it.

        They show a remote append only after an open, a read or a stat has fetched the new size."""
        return not self.race and all(change.kind is not Kind.APPEND for change in self.missed(mount))
