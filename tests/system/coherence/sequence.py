"""Runs steps in a new directory of the cluster, repeats each change in a local directory, and checks each result."""
import contextlib
import functools
import itertools
import mmap
import os
import shutil
import stat
import time
from collections.abc import Callable
from dataclasses import dataclass

import calls
import observations
from calls import Descriptor
from cluster import Cluster, RequestError
from oracle import READ_BITS, SERVER, Change, History, Kind, Version
from steps import MAX_FILE_SIZE, Step

OPEN_FLAGS = {"r": os.O_RDONLY, "w": os.O_WRONLY, "rw": os.O_RDWR, "append": os.O_APPEND, "direct": os.O_DIRECT,
              "trunc": os.O_TRUNC, "create": os.O_CREAT}
WRITABLE = os.O_WRONLY | os.O_RDWR
SET_KINDS = {"truncate": Kind.DATA, "chmod": Kind.ATTRIBUTES, "chown": Kind.ATTRIBUTES, "utimes": Kind.ATTRIBUTES,
             "xattr": Kind.XATTR}
LISTING_ANOMALY_S = 0.003  # after a listing, its attributes may be used "for at most 2 ms"


class Unspecified(Exception):
    """The step is impossible, or the manual leaves its outcome open. Nothing has been done."""


class Mismatch(Exception):
    """The step has failed, or has returned what no permitted version has."""


def require(condition: object) -> None:
    if not condition:
        raise Unspecified


@dataclass
class File:
    name: str
    history: History
    model: str  # the path of the local file


@dataclass
class Handle:
    file: File
    mount: str
    flags: int
    real: Descriptor
    model: Descriptor


def removes_permissions(old: Version, new: Version) -> bool:
    group_has_more = old.mode >> 3 & ~old.mode & 7
    return bool(old.mode & ~new.mode or (old.owner != new.owner and (old.owner[0] or group_has_more)))


class Sequence:
    """The method step_KIND runs the steps of that kind; steps.py lists them."""

    def __init__(self, cluster: Cluster, patience_s: float) -> None:
        cluster.sequences += 1
        self.cluster, self.patience_s, self.key = cluster, patience_s, f"s{cluster.sequences}"
        self.model = f"{cluster.directory}/model-{self.key}"
        self.model_numbers = itertools.count()
        self.files: dict[str, File] = {}
        self.handles: dict[int, Handle] = {}
        self.done: list[Step] = []  # without the skipped steps
        self.began_ns = self.ended_ns = 0
        os.mkdir(self.model)
        os.mkdir(self.path("a"))

    def close(self) -> None:
        for handle in self.handles.values():
            handle.model.close()
            with contextlib.suppress(OSError):
                handle.real.close()
        shutil.rmtree(self.model)

    def run(self, step: Step) -> None:
        """Raises Mismatch. The step is then the last one of `done`."""
        self.done.append(step)
        self.began_ns = time.time_ns()
        try:
            getattr(self, f"step_{step.kind}")(step)
        except Unspecified:
            self.done.pop()
        except (OSError, RequestError) as error:
            raise Mismatch(f"{getattr(error, 'strerror', None) or 'failed'}: {error}") from error
        self.ended_ns = time.time_ns()

    def path(self, mount: str, name: str = "") -> str:
        return self.cluster.path(mount, f"{self.key}/{name}")

    def file_of(self, name: str, observer: str) -> File:
        require(name in self.files and self.files[name].history.can_access(observer))
        return self.files[name]

    def handle_of(self, number: int, *, only_mapping: bool = False) -> Handle:
        require(number in self.handles)
        handle = self.handles[number]
        require(handle.file.history.can_access(handle.mount))
        require(handle.real.mapping if only_mapping else handle.real.is_open)
        return handle

    def new_file(self, name: str) -> File:
        if name in self.files:
            self.files[name].history.removed_ns = self.began_ns
        self.files[name] = File(name, History(), f"{self.model}/{next(self.model_numbers)}")
        return self.files[name]

    def record(self, file: File, mount: str, kind: Kind, step: Step) -> None:
        """Makes the state of the local file a version. Its extended attribute is kept here, as tmpfs may have none."""
        flags = self.handles[step.handle].flags if step.handle else 0
        change = Change(mount, kind, step.handle, self.began_ns, step.payload() if kind is Kind.APPEND else b"",
                        is_cached=flags & (os.O_RDWR | os.O_DIRECT) == os.O_RDWR,
                        sets_mtime=step.way == "utimes", mtime_ns=step.value if step.way == "utimes" else None)
        with open(file.model, "rb") as model:
            status, data = os.fstat(model.fileno()), model.read()
        xattr = file.history.latest.xattr if file.history.versions else b""
        file.history.on_change(change, Version(data, stat.S_IMODE(status.st_mode), (status.st_uid, status.st_gid),
                                               b"%d" % step.value if kind is Kind.XATTR else xattr))

    def check(self, file: File, observer: str, compare: Callable[[Version], str]) -> list[Version]:
        """Returns the permitted versions that match."""
        versions = file.history.permitted(observer)
        differences = [compare(version) for version in versions]
        matches = [version for version, difference in zip(versions, differences) if not difference]
        if not matches:
            is_old = any(not compare(version) for version in file.history.versions)
            raise Mismatch("\nor ".join(reversed(differences)) + "\nan outdated version matches" * is_old)
        # A read that ends before an append does not prove that the mount has switched to it.
        earlier = [old for old in file.history.reachable(observer) if old not in versions and not compare(old)]
        file.history.on_observation(observer, matches + earlier)
        return matches

    def check_stat(self, file: File, mount: str, got: os.stat_result) -> None:
        matches = self.check(file, mount, functools.partial(observations.compare_stat, got, file.history))
        observations.note_times(got, file.history, matches)
        file.history.on_size_shown(mount)

    def check_xattr(self, file: File, mount: str, got: bytes) -> None:
        differences = [observations.compare_xattr(got, version) for version in file.history.permitted_xattrs(mount)]
        if all(differences):
            raise Mismatch(differences[-1])

    def decide_race(self, file: File) -> None:
        """Once racing appends are published, gives the local file the order that the cluster has chosen."""
        if file.history.race and not file.history.unpublished():
            got = self.cluster.download("http", f"{self.key}/{file.name}")
            file.history.on_open(SERVER)
            matches = self.check(file, SERVER, functools.partial(observations.compare_read, got, 0, calls.MAPPING_SIZE))
            file.history.on_race_decided(matches[0])
            calls.write_file(file.model, got)

    def open(self, step: Step, mount: str, path: str, file: File | None) -> None:
        flags = sum(OPEN_FLAGS[word] for word in step.way.split(","))
        require(step.handle not in self.handles and (file or flags & os.O_CREAT))
        require(not (file and flags & os.O_TRUNC) or file.history.can_change(mount, Kind.DATA, opens=True))
        changes = not file or flags & os.O_TRUNC
        file = file or self.new_file(step.name)
        model = Descriptor(os.open(file.model, flags & ~os.O_DIRECT, 0o644), self.model)
        real = Descriptor(os.open(path, flags, 0o644), self.path(mount))
        self.handles[step.handle] = Handle(file, mount, flags, real, model)
        file.history.handles[mount] += 1
        file.history.on_open(mount)
        if changes:
            self.record(file, mount, Kind.DATA, step)

    def step_open(self, step: Step) -> None:
        file = self.file_of(step.name, step.mount) if step.name in self.files else None
        self.open(step, step.mount, self.path(step.mount, step.name), file)

    def step_reopen(self, step: Step) -> None:
        source = self.handle_of(step.source)
        require(not source.file.history.removed_ns or "w" not in step.way)
        self.open(step, source.mount, f"/proc/self/fd/{source.real.fd}", source.file)

    def step_close(self, step: Step) -> None:
        require(step.handle in self.handles)
        handle = self.handles.pop(step.handle)
        if handle.real.is_open:
            handle.file.history.on_close(step.handle)
        handle.model.close()
        handle.real.close()
        handle.file.history.handles[handle.mount] -= 1
        self.decide_race(handle.file)

    def step_detach(self, step: Step) -> None:
        handle = self.handle_of(step.handle)
        require(handle.real.mapping)
        handle.real.detach()
        handle.file.history.on_close(step.handle)
        self.decide_race(handle.file)

    def step_fsync(self, step: Step) -> None:
        handle = self.handle_of(step.handle)
        os.fsync(handle.real.fd)
        handle.file.history.on_sync(handle.mount)
        self.decide_race(handle.file)

    def step_msync(self, step: Step) -> None:
        handle = self.handle_of(step.handle, only_mapping=True)
        require(handle.flags & os.O_RDWR)
        handle.real.kept_mapping().sync()
        handle.file.history.on_sync(handle.mount)
        self.decide_race(handle.file)

    def step_map(self, step: Step) -> None:
        handle = self.handle_of(step.handle)
        require(not handle.real.mapping and not handle.flags & os.O_WRONLY)
        for descriptor in handle.real, handle.model:
            descriptor.mapping = calls.Mapping(descriptor.fd, mmap.MAP_SHARED, bool(handle.flags & os.O_RDWR))

    def step_write(self, step: Step) -> None:
        handle = self.handle_of(step.handle, only_mapping=step.way == "mapping")
        history, way = handle.file.history, step.way
        kind = Kind.APPEND if way == "append" else Kind.MAPPED if way in calls.MAPPED_WAYS else Kind.DATA
        size = len(history.latest.data)
        start = size if way in ("append", "seek_end") else step.offset
        require(handle.flags & (os.O_RDWR if kind is Kind.MAPPED else WRITABLE))
        require(history.can_change(handle.mount, kind))
        require(kind is Kind.MAPPED or bool(handle.flags & os.O_APPEND) == (kind is Kind.APPEND))
        require(step.length and start + step.length <= (size if kind is Kind.MAPPED else MAX_FILE_SIZE))
        # File systems differ on whether a call without an effect sets the times.
        require((way != "fallocate" or start + step.length > size) and (way != "punch" or start < size))
        require(kind is not Kind.MAPPED or history.latest.data[start:start + step.length] != step.payload())
        if way == "zero":  # tmpfs lacks it
            os.pwrite(handle.model.fd, bytes(step.length), start)
        else:
            calls.WRITES[way](handle.model, start, step.payload())
        count = calls.WRITES[way](handle.real, start, step.payload())
        if count != step.length:
            raise Mismatch(f"short write: {count} bytes of {step.length}")
        self.record(handle.file, handle.mount, kind, step)

    def step_read(self, step: Step) -> None:
        handle = self.handle_of(step.handle, only_mapping=step.way == "mapping")
        require(not handle.flags & os.O_WRONLY)
        history = handle.file.history
        asks = step.way in ("read", "pread") and not (step.length and history.has_cached_appends(handle.mount))
        require(asks or history.can_use_cached_size(handle.mount))
        length = min(step.length or calls.MAPPING_SIZE, calls.MAPPING_SIZE - step.offset)
        compare = observations.compare_pages if step.way in calls.MAPPED_WAYS else observations.compare_read
        try:
            got = calls.READS[step.way](handle.real, step.offset, length)
            self.check(handle.file, handle.mount, functools.partial(compare, got, step.offset, length))
        except (OSError, Mismatch):
            if not history.may_have_lost_old_data(handle.mount):
                raise
        if not step.length:
            history.on_size_shown(handle.mount)

    def step_copy(self, step: Step) -> None:
        target, source = self.handle_of(step.handle), self.handle_of(step.source)
        length = min(step.length, len(source.file.history.latest.data) - step.offset, MAX_FILE_SIZE - step.value)
        require(length > 0 and target.mount == source.mount and source.file.history.is_certain(source.mount))
        require(target.flags & WRITABLE and not target.flags & os.O_APPEND and not source.flags & os.O_WRONLY)
        require(target.file.history.can_change(target.mount, Kind.DATA))
        require(target.file is not source.file or abs(step.offset - step.value) >= length)
        os.pwrite(target.model.fd, os.pread(source.model.fd, length, step.offset), step.value)
        count = calls.copy_range(source.real.fd, step.offset, target.real.fd, step.value, length)
        if count != length:
            raise Mismatch(f"short copy: {count} bytes of {length}")
        self.record(target.file, target.mount, Kind.DATA, step)

    def step_inspect(self, step: Step) -> None:
        handle = self.handle_of(step.handle)
        file, mount, fd = handle.file, handle.mount, handle.real.fd
        if step.way == "fstat":
            self.check_stat(file, mount, os.fstat(fd))
        elif step.way == "seek_end":
            self.check(file, mount, functools.partial(observations.compare_size, os.lseek(fd, 0, os.SEEK_END)))
            file.history.on_size_shown(mount)
        elif step.way == "xattr":
            require(not file.history.removed_ns)
            self.check_xattr(file, mount, calls.read_xattr(fd))
        else:
            whence = os.SEEK_DATA if step.way == "seek_data" else os.SEEK_HOLE
            offsets = calls.seek_extents(fd, whence)
            if not file.history.may_have_lost_old_data(mount):
                self.check(file, mount, functools.partial(observations.compare_extents, offsets, whence))

    def step_stat(self, step: Step) -> None:
        file, path = self.file_of(step.name, step.mount), self.path(step.mount, step.name)
        file.history.on_lookup(step.mount)
        if step.way == "stat":
            self.check_stat(file, step.mount, os.stat(path))
        elif step.way == "xattr":
            self.check_xattr(file, step.mount, calls.read_xattr(path))
        else:
            with os.scandir(self.path(step.mount)) as entries:
                listing = {entry.name: entry.stat() if entry.name == step.name else None for entry in entries}
            got = listing.get(step.name)
            if not got or not listing.keys() <= self.files.keys():
                raise Mismatch(f"wrong names: {sorted(listing)} instead of {sorted(self.files)}")
            self.check_stat(file, step.mount, got)
            time.sleep(LISTING_ANOMALY_S)

    def step_set(self, step: Step) -> None:
        target: int | str
        if step.handle:
            handle = self.handle_of(step.handle)
            require(step.way != "truncate" or handle.flags & WRITABLE)
            file, mount, target = handle.file, handle.mount, handle.real.fd
        else:
            file, mount, target = self.file_of(step.name, step.mount), step.mount, self.path(step.mount, step.name)
        history, old = file.history, file.history.latest
        require(history.can_change(mount, SET_KINDS[step.way]))
        require(step.way != "truncate" or step.value != len(old.data))
        require(step.way != "chown" or calls.can_chown())
        require(step.way != "utimes" or not history.is_dirty_in_mapping())
        history.on_lookup(mount)
        if step.way != "xattr":
            calls.set_attribute(file.model, step.way, step.value)
        calls.set_attribute(target, step.way, step.value)
        self.record(file, mount, SET_KINDS[step.way], step)
        if removes_permissions(old, history.latest) and history.published:
            history.on_revocation()

    def step_replace(self, step: Step) -> None:
        require(step.length and not (step.name in self.files and self.files[step.name].history.unpublished()))
        calls.write_file(self.path(step.mount, "new"), step.payload())
        os.rename(self.path(step.mount, "new"), self.path(step.mount, step.name))
        file = self.new_file(step.name)
        calls.write_file(file.model, step.payload())
        self.record(file, step.mount, Kind.DATA, step)
        file.history.on_sync(step.mount)

    def step_remove(self, step: Step) -> None:
        history = self.file_of(step.name, step.mount or SERVER).history
        require(history.published and not history.race)
        if step.mount:
            os.unlink(self.path(step.mount, step.name))
        else:
            self.cluster.remove(step.way, f"{self.key}/{step.name}")
        history.removed_ns = self.began_ns
        del self.files[step.name]

    def step_reclaim(self, step: Step) -> None:
        self.cluster.await_reclamation(self.ended_ns)

    def step_upload(self, step: Step) -> None:
        old = self.files.get(step.name)
        require(not old or old.history.can_change(SERVER, Kind.DATA))
        self.cluster.upload(step.way, f"{self.key}/{step.name}", step.payload())
        # By s3.md, an S3 upload is a new file with the owner and mode of the old one.
        file = old if old and step.way != "s3" else self.new_file(step.name)
        calls.write_file(file.model, step.payload())
        if old and file is not old:
            os.chown(file.model, *old.history.latest.owner)
            os.chmod(file.model, old.history.latest.mode)
        self.record(file, SERVER, Kind.DATA, step)
        if old and file is not old:
            file.history.latest.xattr = None
        file.history.on_sync(SERVER)

    def step_download(self, step: Step) -> None:
        file = self.file_of(step.name, SERVER)
        file.history.on_open(SERVER)
        got = self.cluster.download(step.way, f"{self.key}/{step.name}", step.offset, step.length)
        length = step.length or calls.MAPPING_SIZE
        self.check(file, SERVER, functools.partial(observations.compare_read, got, step.offset, length))

    def step_await(self, step: Step) -> None:
        """Attributes are "visible within 50 ms", and a closed empty file within 0.5 s. `patience_s` stands for both."""
        require(step.name in self.files)
        history = self.files[step.name].history
        require(history.unpublished() and not history.race and not history.is_dirty_in_mapping())
        last = history.changes[-1]
        is_closed_empty = not history.latest.data and last.handle and not history.handles[last.mount]
        require(last.mount != step.mount and (last.kind is Kind.ATTRIBUTES or is_closed_empty))

        overtakes = not is_closed_empty and history.pending_overwrites()

        def attributes(status: os.stat_result) -> tuple[int, ...]:
            if overtakes:
                return status.st_mode | READ_BITS, status.st_uid
            return status.st_mode, status.st_uid, status.st_size, status.st_mtime_ns, status.st_ctime_ns

        wanted, got = attributes(os.stat(self.path(last.mount, step.name))), None
        deadline = time.monotonic() + self.patience_s
        while got != wanted:
            if time.monotonic() > deadline:
                raise Mismatch(f"not published: mode, owner, size and times are still {got} instead of {wanted}")
            time.sleep(0.01)
            with contextlib.suppress(FileNotFoundError):
                with calls.closing(os.open(self.path(step.mount, step.name), os.O_RDONLY)) as fd:
                    got = attributes(os.fstat(fd))
        if not overtakes:
            history.on_sync(last.mount)
        history.on_open(step.mount)

    def step_snapshot(self, step: Step) -> None:
        require(self.cluster.setup.snapshots)
        self.cluster.take_snapshot()
