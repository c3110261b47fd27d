"""The steps of a sequence, and their text form: one step per line, as a kind and then NAME=VALUE words.

    cluster nodes=3 options=export snapshots=0    the first line of a file; mounts a and b get the options, c gets none
    open handle mount name way                    way: r, w or rw, and any of ,append ,direct ,trunc ,create
    reopen handle source way                      opens /proc/self/fd/N of the handle `source`
    close handle, fsync handle, msync handle      close also removes the handle's mapping
    map handle                                    keeps a shared mapping, for the way `mapping`
    detach handle                                 closes the descriptor, but keeps its mapping
    write handle way offset length value          way: see WRITES in calls.py; `value` selects the bytes
    read handle way offset length                 way: see READS in calls.py; without a length, to the end
    copy handle source offset length value        copy_file_range from `offset` of `source` to offset `value`
    inspect handle way                            way: fstat, seek_end, seek_data, seek_hole or xattr
    stat mount name way                           way: stat, listing or xattr
    set handle way value, set mount name ...      way: truncate, chmod, chown, utimes or xattr
    replace mount name length value               writes another file, and renames it over `name`
    remove mount name, remove name way            unlinks the file, or deletes it by the way rm, http or s3
    reclaim                                       waits until the data that earlier steps have replaced can be freed
    upload name way length value                  way: put, http or s3
    download name way offset length               way: get, http or s3
    await mount name                              waits until that mount shows what is published after a short delay
    snapshot                                      takes a snapshot

A step that is impossible, or whose outcome the manual leaves open, is skipped. Any selection of steps is thus valid."""
import dataclasses
import functools
import random
from dataclasses import dataclass
from typing import Any

KIB = 1024
MIB = 1024 * KIB
INLINE_LIMIT = 32 * KIB
MAX_FILE_SIZE = 3 * MIB
MOUNTS = ("a", "b", "c")
XATTR = "user.coherence"


@dataclass(frozen=True)
class Setup:
    nodes: int = 1
    options: str = ""
    snapshots: int = 0

    def __str__(self) -> str:
        return f"cluster nodes={self.nodes} options={self.options} snapshots={self.snapshots}"


@dataclass(frozen=True)
class Step:
    kind: str
    handle: int = 0
    source: int = 0
    mount: str = ""
    name: str = ""
    way: str = ""
    offset: int = 0
    length: int = 0
    value: int = 0

    def __str__(self) -> str:
        words = {name: value for name, value in dataclasses.asdict(self).items() if value and name != "kind"}
        if self.way == "chmod":
            words["value"] = oct(self.value)
        return " ".join([self.kind, *(f"{name}={value}" for name, value in words.items())])

    def payload(self) -> bytes:
        """Returns the bytes that the step writes: zeros for the value 0, and otherwise no zero at all."""
        start = self.value * 4099 % MIB
        return byte_pool()[start:start + self.length] if self.value else bytes(self.length)


@functools.cache
def byte_pool() -> bytes:
    return random.Random(0).randbytes(MIB + MAX_FILE_SIZE).replace(b"\0", b"\1")


def format_sequence(setup: Setup, steps: list[Step]) -> str:
    return "".join(f"{line}\n" for line in (setup, *steps))


def parse_sequence(text: str) -> tuple[Setup, list[Step]]:
    """Reverses format_sequence(). A # starts a comment."""
    setup, steps = Setup(), []
    for line in text.splitlines():
        words = line.partition("#")[0].split()
        if not words:
            continue
        pairs = (word.split("=", 1) for word in words[1:])
        fields: dict[str, Any] = {name: int(value, 0) if value[:1].isdigit() else value for name, value in pairs}
        if words[0] == "cluster":
            setup = Setup(**fields)
        else:
            steps.append(Step(words[0], **fields))
    return setup, steps
