"""Processes that write and fsync files through the mount, and append each attempt to a journal outside it.

A file consists of slots of one size, and each write fills one slot with bytes that only this write has. The writers
create files, overwrite them in place, append to them, and replace them by a rename. Each file has one writer. One more
process makes the changes of moves.py."""
import itertools
import json
import multiprocessing
import random
import time
from collections.abc import Iterator
from dataclasses import asdict, replace
from enum import IntEnum
from pathlib import Path

from changes import LARGE, LOG_RECORD, SMALL, Write, store, sync_directory
from common import Failure, wait_for
from moves import PARENTS, draw_move, perform_move

WRITERS = 2
FOLDERS = ("created", "overwritten", "appended", "renamed")
SLOTS_PER_LOG = 6


class Pace(IntEnum):
    PAUSED = 0
    SLOW = 1  # in the background of accidents
    FAST = 2  # while the plan waits for writes


def draw_writes(seed: int, writer: int) -> Iterator[Write]:
    chance, appends = random.Random(f"{seed} {writer}"), itertools.count()
    for number in itertools.count():
        label = f"write-{writer}-{number}"
        folder = chance.choices(FOLDERS, weights=(3, 4, 2, 1))[0]
        if folder == "appended":
            file, slot = divmod(next(appends), SLOTS_PER_LOG)
            yield Write(label, f"{folder}/{writer}-{file}", slot * LOG_RECORD, LOG_RECORD)
        else:
            file = number if folder == "created" else chance.randrange(4 if folder == "overwritten" else 2)
            yield Write(label, f"{folder}/{writer}-{file}", 0, LARGE if file % 2 else SMALL)


def create_folders(root: Path) -> None:
    for folder in (*FOLDERS, *PARENTS):
        (root / folder).mkdir()
    sync_directory(root)


def draft_of(write: Write) -> str:
    """Returns the path at which the data is written, before any rename."""
    return f"renamed/draft-{write.label}" if write.path.startswith("renamed/") else write.path


def perform(write: Write, root: Path) -> None:
    path, target = root / write.path, root / draft_of(write)
    store(write, target)
    if target != path:
        target.replace(path)
        sync_directory(path.parent)


class Writers:
    def __init__(self, root: Path, journal: Path, seed: int) -> None:
        self.root, self.journal = root, journal
        self.pace = multiprocessing.RawValue("i", Pace.PAUSED)
        self.busy = [multiprocessing.Lock() for _ in range(WRITERS + 1)]
        context = multiprocessing.get_context("fork")
        self.processes = [context.Process(target=self.work, args=(seed, writer)) for writer in range(WRITERS)]
        self.processes.append(context.Process(target=self.move, args=(seed,)))
        journal.touch()
        for process in self.processes:
            process.start()

    def turns(self, writer: int) -> Iterator[None]:
        while True:
            time.sleep(0.01 if self.pace.value == Pace.FAST else 0.25)
            with self.busy[writer]:
                if self.pace.value != Pace.PAUSED:
                    yield

    def work(self, seed: int, writer: int) -> None:
        for _, write in zip(self.turns(writer), draw_writes(seed, writer)):
            self.attempt(write)

    def move(self, seed: int) -> None:
        chance = random.Random(f"{seed} moves")
        for number, _ in enumerate(self.turns(WRITERS)):
            try:
                move = draw_move(chance, number, self.root)
            except OSError:  # a listing has failed, and nothing has changed
                continue
            self.attempt(move)

    def attempt(self, write: Write) -> None:
        start, error = time.monotonic(), ""
        try:
            (perform_move if write.is_move else perform)(write, self.root)
        except OSError as problem:
            error = str(problem)
        with self.journal.open("a") as journal:
            print(json.dumps(asdict(replace(write, start=start, end=time.monotonic(), error=error))), file=journal)
        if error:
            time.sleep(0.2)

    def set_pace(self, pace: Pace) -> None:
        if not all(process.is_alive() for process in self.processes):
            raise Failure("a writer has crashed")
        self.pace.value = pace

    def hold(self) -> bool:
        """Lets no further write begin. Returns True once none is in progress."""
        self.set_pace(Pace.PAUSED)
        for lock in self.busy:
            if not lock.acquire(block=False):
                return False
            lock.release()
        return True

    def pause(self) -> None:
        wait_for("the writers' calls to return", 120, self.hold)

    def attempts(self) -> list[Write]:
        return [Write(**json.loads(line)) for line in self.journal.read_text().split("\n")[:-1]]

    def count_acknowledged(self, since: float) -> int:
        return sum(write.start > since and not write.error and not write.is_move for write in self.attempts())

    def end(self) -> None:
        for process in self.processes:
            process.kill()
            process.join()
