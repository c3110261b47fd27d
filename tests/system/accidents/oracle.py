"""Decides which writes must have survived the accidents, and which recorded losses the accidents justify.

An fsync promises that some of the machines that were running have the write on disk, and exit status 0 of `status`
promises that for all earlier writes. A promise of two copies still holds if only one of those machines has lost what it
stored at that time. Records are in the data directories, and chunks on the chunk disks.

- A write is *safe* if a promise for its record holds, and one for its chunks. It must be readable, in place or in a
  conflict file, unless a later write to its slot is.
- Any other write may be missing, but a loss must then be recorded, unless no surviving drive or member knows of it.
  If a forgotten machine that knows of it returns later, the loss must be recorded then.
- The same rules hold for the last rename or removal of an item of moves.py. A directory never has two names.
- A recorded loss needs a cause: a write that was not safe, or accidents after which the cluster cannot exclude one."""
import errno
import math
import os
import re
import time
from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from changes import LOG_RECORD, Write
from cluster import Cluster
from common import Failure, Period, Periods, log
from machines import Drive, Machine
from moves import PARENTS, list_directories, subject_of
from writers import Writers, draft_of

Loss = dict[str, Any]  # as `toystore losses --json` prints it
Slot = tuple[str, int]  # a path and an offset
UNSYNCED_S = 30  # a node syncs chunks within this time, even if no program asks for it
UNNAMED = re.compile(r"/draft-|^\.toystore/files/|^lost\+found/")  # these paths do not show which write is meant


@dataclass(frozen=True)
class Promise:
    period: Period
    records: int  # copies
    chunks: int


@dataclass
class Episode:
    """What has happened since the files were last verified."""
    start: float = field(default_factory=time.monotonic)
    struck: set[Machine] = field(default_factory=set)  # by a power cut, a rollback or a failed drive, or lost
    power_cuts: list[float] = field(default_factory=list)  # their times
    has_lost_machine: bool = False
    rollback_time: float = math.inf  # of the first rollback of a data directory
    last_undoing: float = -math.inf  # the time of the last power cut or rollback of a data directory
    may_have_forked: bool = False  # a member was away after that rollback, which may thus have gone unnoticed
    returned: list[Machine] = field(default_factory=list)  # forgotten machines that were switched on
    deleted: set[str] = field(default_factory=set)  # the endangered paths that the administrator has deleted
    losses: list[Loss] = field(default_factory=list)  # that the administrator has acknowledged


def read_slot(path: Path, write: Write, flags: int = 0) -> bytes | str:
    """Returns the bytes in the place of the write, or an error message.

    The kernel reads whole pages, so only O_DIRECT reaches the bytes that share a page with a lost slot."""
    try:
        with open(os.open(path, os.O_RDONLY | flags), "rb", buffering=0) as file:
            found = b""
            while part := os.pread(file.fileno(), write.size - len(found), write.offset + len(found)):
                found += part
            return found
    except OSError as error:
        if error.errno == errno.EIO and write.size == LOG_RECORD and not flags:
            return read_slot(path, write, os.O_DIRECT)
        return str(error.strerror)


class Oracle:
    def __init__(self, cluster: Cluster, writers: Writers) -> None:
        self.cluster, self.writers = cluster, writers
        self.episode = Episode()
        self.history: dict[Slot, list[Write]] = defaultdict(list)
        self.promises: dict[Write, list[Promise]] = {}  # of the writes that still matter, in the order of the journal
        self.unreported: dict[Write, list[Promise]] = {}  # missing, and unknown to all members at that time
        self.damaged_earlier: set[str] = set()  # the paths of the writes whose chunks an earlier episode may have lost
        self.unnoticed: set[str] = set()  # of failed writes that were unreadable then; only a check finds that
        self.written_off: set[str] = set()  # the paths of the unreadable files of earlier episodes
        self.may_vanish_until = -math.inf  # an fsync may still cover a change that an earlier episode has undone
        self.redundant = Periods()  # the cluster has had several machines
        self.three_data_nodes = Periods()
        self.calm = Periods()  # all was well, and nothing has happened since

    # ---- promises ----

    def read_journal(self) -> None:
        """With a witness, new chunks get one copy whenever a data node seems to be down."""
        for write in self.writers.attempts()[sum(map(len, self.history.values())):]:
            records = 2 if self.redundant.contain(write.period) else 1
            has_two = self.three_data_nodes.contain(write.period) or self.calm.contain(write.period)
            self.history[write.path, write.offset].append(write)
            self.promises[write] = [Promise(write.period, records, records if has_two else 1)]

    def status_promise(self, period: Period) -> Promise:
        copies = 2 if self.redundant.contain(period) else 1
        return Promise(period, copies, copies)

    def note_exit_status_0(self, period: Period) -> None:
        self.read_journal()
        for write, promises in self.promises.items():
            if write.end < period.start and self.is_safe(write):
                promises.append(self.status_promise(period))

    def note_deletion(self, path: str) -> None:
        """The administrator may delete what is left of a file whose loss an earlier episode has justified."""
        path = subject_of(path)
        if path in self.written_off | self.unnoticed:
            self.read_journal()
            self.episode.deleted |= self.endangered_paths() & {path}
            self.promises = {write: promises for write, promises in self.promises.items() if write.path != path}

    def drives(self, period: Period, for_chunks: bool) -> list[Drive]:
        return [machine.disk if for_chunks else machine.data for machine in self.cluster.machines
                if machine.uptime.overlap(period) and not (for_chunks and machine.is_witness)]

    def has_copy(self, write: Write, for_chunks: bool, at_all_times: bool = False) -> bool:
        def holds(promise: Promise) -> bool:
            harmed = sum(drive.gaps.overlap(promise.period)
                         or (at_all_times and drive.former_gaps.overlap(promise.period))
                         for drive in self.drives(promise.period, for_chunks))
            return harmed < (promise.chunks if for_chunks else promise.records)
        return any(map(holds, reversed(self.promises[write])))

    def is_safe(self, write: Write, at_all_times: bool = False) -> bool:
        return self.has_copy(write, False, at_all_times) and (
            not write.has_chunks or self.has_copy(write, True, at_all_times))

    def endangered_paths(self) -> set[str]:
        return {write.path for write in self.promises if not self.is_safe(write, at_all_times=True)}

    def is_known(self, write: Write) -> bool:
        """Returns True if a surviving drive, or the mount that has made the write, knows of it."""
        return (self.has_copy(write, False) or (write.has_chunks and self.has_copy(write, True))
                or any(not drive.gaps.overlap(write.period) for drive in self.drives(write.period, False))
                or self.cluster.mounted.contain(Period(start=write.start)))

    def was_hidden(self, write: Write) -> bool:
        """Returns True if an unnoticed rollback may have shown an older version, whose chunks this write has freed."""
        return self.episode.may_have_forked and any(
            drive.gaps.overlap(write.period) for drive in self.drives(write.period, False))

    def is_contested(self, write: Write) -> bool:
        """Returns True if an unnoticed rollback has hidden the write, and its file was then changed without it."""
        return self.was_hidden(write) and any(
            other.path == write.path and other.end > self.episode.rollback_time > write.start
            for other in self.promises)

    # ---- the files ----

    def unsuperseded(self) -> Iterator[list[Write]]:
        """Yields for each slot its last acknowledged write, if any, and the failed attempts after that."""
        for writes in self.history.values():
            last = max((index for index, write in enumerate(writes) if not write.error), default=0)
            if remaining := [write for write in writes[last:] if write in self.promises and not write.is_move]:
                yield remaining

    def conflict_files(self, path: str) -> list[Path]:
        root = self.cluster.mount_point
        return [*(root / ".toystore/conflicts" / path).glob("*"), *root.glob(f"{path}.conflict-*")]

    def describe(self, found: bytes | str, write: Write) -> str:
        if isinstance(found, str):
            return found
        if not any(found):
            return "nothing"
        for other in self.history[write.path, write.offset]:
            if other.content() == found:
                return f"the older {other.label}"
        raise Failure(f"in the place of {write} are {len(found)} bytes that no write has put there: {found[:24]!r}")

    def is_recorded(self, write: Write) -> bool:
        """A report of a rollback or removal that has no path may be about any file."""
        return any(write.path in map(subject_of, loss["paths"]) or draft_of(write) in loss["paths"]
                   or (loss["cause"] in ("outdated", "accepted") and loss["count"] > len(loss["paths"]))
                   for loss in self.episode.losses)

    def file_problems(self, survivors: list[Write]) -> Iterator[str]:
        """A file is stored as a whole, so one write that is not safe endangers all of its slots."""
        slots = list(self.unsuperseded())
        endangered = {write.path for writes in slots for write in writes if not self.is_safe(write)}
        for writes in slots:
            write, contents = writes[0], [attempt.content() for attempt in writes]
            if write.error:
                continue
            found = read_slot(self.cluster.mount_point / write.path, write)
            if found in contents or any(read_slot(file, write) in contents for file in self.conflict_files(write.path)):
                survivors += writes
                continue
            problem = f"{write} was fsynced, but its place has: {self.describe(found, write)}"
            yield from self.judge_missing(write, problem, write.path in endangered or self.is_contested(write))

    def judge_missing(self, write: Write, problem: str, may_be_lost: bool) -> Iterator[str]:
        if not may_be_lost:
            yield f"{problem}; the accidents have left a durable copy"
        elif not self.is_recorded(write) and self.is_known(write):
            yield f"{problem}; a surviving drive or member knows of it, and no loss is recorded"
        elif not self.is_recorded(write):
            self.unreported[write] = self.promises[write]

    # ---- renames and removals ----

    def item_files(self) -> dict[str, list[Path]]:
        root, files = self.cluster.mount_point, defaultdict(list)
        for top in (*PARENTS, ".toystore/conflicts", "lost+found"):
            for directory, _, names in os.walk(root / top):
                for file in (Path(directory, name) for name in names):
                    files[subject_of(str(file.relative_to(root)))].append(file)
        return files

    def item_problems(self, moves: list[Write], last: Write, files: list[Path],
                      survivors: list[Write]) -> Iterator[str]:
        """If both histories of a fork have changed the item, either name may stay, but the file must."""
        root, first = self.cluster.mount_point, moves[0]
        is_contested = any(map(self.is_contested, moves))
        may_be_lost = is_contested or not all(map(self.is_safe, moves))
        if not first.old_name and not first.error and all(move.new_name for move in moves):
            if any(read_slot(file, first) == first.content() for file in files):
                survivors.append(first)
            else:
                yield from self.judge_missing(first, f"{first} was fsynced, but no file has its data", may_be_lost)
                return
        if last.error or is_contested or last not in moves:  # an earlier episode may have left the name open
            return
        has_new = not last.new_name or os.path.lexists(root / last.new_name)
        has_old = bool(last.old_name) and os.path.lexists(root / last.old_name)
        if has_new and not has_old:
            survivors += [last] if last.old_name else []
        else:
            names = [str(file.relative_to(root)) for file in files]
            yield from self.judge_missing(last, f"{last} was fsynced, but the item's files are {names}", may_be_lost)

    def move_problems(self, survivors: list[Write]) -> Iterator[str]:
        root = self.cluster.mount_point
        names: dict[int, str] = {}
        for name in list_directories(root):
            if (other := names.setdefault((root / name).stat().st_ino, name)) != name:
                yield f"one directory has the names {other} and {name}"
        files = self.item_files()
        for (item, _), writes in self.history.items():
            if moves := [write for write in writes if write.is_move and write in self.promises]:
                yield from self.item_problems(moves, writes[-1], files[item], survivors)

    # ---- the losses ----

    def return_problems(self) -> Iterator[str]:
        """A machine that was given up still has its drives, so a gap without bounds does not count."""
        for machine in self.episode.returned:
            gaps = Periods(gap for gap in machine.data.gaps if gap != Period())
            for write, promises in list(self.unreported.items()):
                if any(machine.uptime.overlap(each.period) and not gaps.overlap(each.period) for each in promises):
                    del self.unreported[write]
                    if not self.is_recorded(write):
                        yield f"{write} is missing; {machine} has returned and knows of it, and no loss is recorded"

    def may_be_torn(self, write: Write) -> bool:
        """A power cut before the end of its fsync can leave a new file with its record, but without its chunks."""
        return bool(write.error) and any(write.start < cut < write.end + UNSYNCED_S for cut in self.episode.power_cuts)

    def has_abandoned_machine_returned(self) -> bool:
        """Returns True if a member was rolled back to before the time when a returned machine last ran."""
        return any(Period(machine.uptime[-1].end, machine.uptime[-1].end).overlaps(gap)
                   for machine in self.episode.returned for member in self.cluster.members for gap in member.data.gaps)

    def is_justified(self, loss: Loss, endangered: set[str], torn: set[str]) -> bool:
        """The sets have the paths of the writes that were not safe, and of those that may have been torn or hidden."""
        episode, damaged = self.episode, endangered | torn | self.unnoticed
        is_in_doubt = bool(endangered) or len(episode.struck) > 1
        match loss["cause"]:
            case "unreadable":
                paths = [path.partition(".conflict-")[0] for path in loss["paths"] if not UNNAMED.search(path)]
                return bool(damaged) and damaged.issuperset(map(subject_of, paths))
            case "snapshot":
                return bool(damaged or self.damaged_earlier.intersection(map(subject_of, loss["paths"])))
            case "outdated" if not loss["paths"] and self.has_abandoned_machine_returned():
                return True
            case "outdated":
                return episode.rollback_time < math.inf and (is_in_doubt or episode.may_have_forked)
            case "accepted":
                return episode.has_lost_machine and is_in_doubt
            case "vanished":
                return bool(episode.power_cuts or endangered) or episode.start < self.may_vanish_until
        return False

    def revived_paths(self) -> set[str]:
        """An image from an earlier episode can bring back a version whose chunks a write of that episode has freed."""
        return {write.path for writes in self.history.values() for write in writes
                if write.end < self.episode.start and self.episode.rollback_time < math.inf
                and any(gap.overlaps(write.period) and gap.end > self.episode.start and gap != Period()
                        for drive in self.drives(write.period, False) for gap in drive.gaps)}

    def loss_problems(self) -> Iterator[str]:
        endangered = self.endangered_paths() | self.episode.deleted
        torn = {write.path for write in self.promises if self.may_be_torn(write) or self.was_hidden(write)}
        torn |= self.revived_paths()
        for loss in self.episode.losses:
            if not self.is_justified(loss, endangered, torn):
                yield f"the accidents do not justify the recorded loss {loss}"

    def note_damaged_files(self) -> None:
        """A check may report in a later episode what is lost only in snapshots, or a write whose fsync has failed."""
        self.damaged_earlier |= {write.path for write in self.promises if write.has_chunks and not self.is_safe(write)}
        for write in self.promises:
            if write.error and write.has_chunks and (self.may_be_torn(write) or not self.is_safe(write)):
                self.damaged_earlier.add(write.path)
                files = self.item_files()[write.path] if write.is_move else [self.cluster.mount_point / write.path]
                if any(read_slot(file, write) == os.strerror(errno.EIO) for file in files):
                    self.unnoticed.add(write.path)

    # ---- the verdict ----

    def verify(self, well: Period) -> None:
        """Judges the episode, and begins the next. `well` is the time of a `status` that found all well."""
        self.read_journal()
        survivors: list[Write] = []
        expected = sum(not writes[0].error for writes in self.unsuperseded())
        moves: list[Write] = []
        problems = [*self.file_problems(survivors), *self.move_problems(moves), *self.return_problems(),
                    *self.loss_problems()]
        log(f"    verified: {sum(not write.error for write in survivors)} of {expected} fsynced writes have survived, "
            f"as have {len(moves)} moves, and {len(self.episode.losses)} losses were recorded")
        if problems:
            raise Failure("\n    ".join([f"the oracle has found {len(problems)} problems:", *problems[:12]]))
        self.note_damaged_files()
        if self.episode.power_cuts or self.endangered_paths():
            self.may_vanish_until = self.episode.last_undoing + UNSYNCED_S
        kept = {*survivors, *moves}
        self.written_off.update(subject_of(path) for loss in self.episode.losses if loss["cause"] == "unreadable"
                                for path in loss["paths"])
        self.promises = {write: [*promises, self.status_promise(well)]
                         for write, promises in self.promises.items() if write in kept}
        self.episode = Episode()
