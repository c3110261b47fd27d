"""An entry of the writers' journal, and the calls that make a change durable."""
import os
import random
from dataclasses import dataclass
from pathlib import Path

from common import Period

SMALL, LARGE, LOG_RECORD = 300, 150_000, 40_000  # bytes
INLINE_LIMIT = 32 << 10  # a larger file has its data on the chunk disks


@dataclass(frozen=True)
class Write:
    label: str  # unique, and the beginning of the content
    path: str
    offset: int
    size: int
    start: float = 0
    end: float = 0
    error: str = ""  # empty if the write is acknowledged: fsync has succeeded
    old_name: str = ""  # of a change of moves.py; empty if it creates the item
    new_name: str = ""  # empty if it removes the item

    @property
    def is_move(self) -> bool:
        return bool(self.old_name or self.new_name)

    def __str__(self) -> str:
        if self.is_move:
            return f"{self.label} ({self.old_name or 'nothing'} to {self.new_name or 'nothing'})"
        return f"{self.label} ({self.path} at {self.offset}, {self.size} bytes)"

    @property
    def period(self) -> Period:
        return Period(self.start, self.end)

    @property
    def has_chunks(self) -> bool:
        return self.size > INLINE_LIMIT

    def content(self) -> bytes:
        return (f"{self.label}\n".encode() + random.Random(self.label).randbytes(self.size))[:self.size]


def store(write: Write, target: Path) -> None:
    with open(os.open(target, os.O_WRONLY | os.O_CREAT, 0o644), "wb", buffering=0) as file:
        if os.pwrite(file.fileno(), write.content(), write.offset) != write.size:
            raise OSError("short write")
        os.fsync(file.fileno())


def sync_directory(path: Path) -> None:
    directory = os.open(path, os.O_RDONLY)
    try:
        os.fsync(directory)
    finally:
        os.close(directory)
