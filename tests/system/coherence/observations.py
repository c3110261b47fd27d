"""Compares what a call returned with one version of a file. Each function returns the difference, or "" for none.

The text before the first colon names the kind of difference, and has no numbers."""
import mmap
import os
import stat
import time

from oracle import History, Version

CLOCK_TICK_NS = 20 * 10**6  # file times may come from a coarse clock
HOLE_BLOCK = 512


def first_difference(left: bytes, right: bytes) -> int:
    low, high = 0, min(len(left), len(right))
    while low < high:
        middle = (low + high) // 2
        low, high = (middle + 1, high) if left[low:middle + 1] == right[low:middle + 1] else (low, middle)
    return low


def compare_bytes(got: bytes, expected: bytes, offset: int) -> str:
    if got == expected:
        return ""
    at = first_difference(got, expected)
    if at == min(len(got), len(expected)):
        return f"too {'short' if at == len(got) else 'long'}: {len(got)} bytes instead of {len(expected)}"
    return (f"wrong bytes: {got[at:at + 8].hex()} instead of {expected[at:at + 8].hex()} at offset {offset + at}, "
            f"in {len(got)} bytes of {len(expected)}")


def compare_read(got: bytes, offset: int, length: int, version: Version) -> str:
    return compare_bytes(got, version.data[offset:offset + length], offset)


def compare_pages(got: bytes, offset: int, length: int, version: Version) -> str:
    """A mapping shows zeros from the end of the file to the end of its last page."""
    pages = version.data + bytes(-len(version.data) % mmap.PAGESIZE)
    return compare_bytes(got, pages[offset:offset + length], offset)


def compare_size(size: int, version: Version) -> str:
    return "" if size == len(version.data) else f"wrong size: {size} instead of {len(version.data)}"


def compare_xattr(value: bytes, version: Version) -> str:
    return "" if version.xattr in (None, value) else f"wrong extended attribute: {value!r} instead of {version.xattr!r}"


def compare_extents(offsets: list[int], first_whence: int, version: Version) -> str:
    """`offsets` are those of seek_extents(). Zeros may be reported as data, but no data as a hole."""
    size = len(version.data)
    if first_whence == os.SEEK_HOLE and size:
        offsets = offsets[1:] if offsets[:1] == [0] else [0, *offsets]
    # A range may be empty, because the next version with the same bytes may store its zeros the other way.
    is_ascending = offsets == sorted(offsets)
    if len(offsets) % 2 or not is_ascending or any(at > size or (at % HOLE_BLOCK and at != size) for at in offsets):
        return f"impossible extents: data at {offsets} in {size} bytes"
    bounds = [0, *offsets, size]
    for start, end in zip(bounds[::2], bounds[1::2]):
        if version.data.count(0, start, end) != end - start:
            return f"data in a hole: from {start} to {end}, in {size} bytes"
    return ""


def compare_time(name: str, got_ns: int, known_ns: int | None, earliest_ns: int) -> str:
    if known_ns is not None:
        return "" if got_ns == known_ns else f"wrong {name}: {got_ns} instead of {known_ns}"
    if earliest_ns - CLOCK_TICK_NS <= got_ns <= time.time_ns():
        return ""
    return f"{name} is not that of the change: {got_ns}, for a change at {earliest_ns}"


def compare_times(got: os.stat_result, history: History, version: Version) -> str:
    """A time lies after the start of its change, differs from those of other changes, and is the same for all."""
    change = version.modified_by
    if not change or history.is_dirty_in_mapping():  # the times of mapped writes are due only at msync
        return ""
    if change.mtime_ns is None and any(other.mtime_ns == got.st_mtime_ns for other in history.changes):
        return f"mtime of another version: {got.st_mtime_ns}"
    changed_ns = max(other.began_ns for other in version.changes)
    return (compare_time("mtime", got.st_mtime_ns, change.mtime_ns, change.began_ns)
            or ("" if history.removed_ns else compare_time("ctime", got.st_ctime_ns, version.ctime_ns, changed_ns)))


def note_times(got: os.stat_result, history: History, matches: list[Version]) -> None:
    if len(matches) == 1 and matches[0].modified_by and not history.is_dirty_in_mapping():
        matches[0].modified_by.mtime_ns = got.st_mtime_ns
        matches[0].ctime_ns = got.st_ctime_ns


def compare_permissions(got: os.stat_result, version: Version) -> str:
    mode = stat.S_IMODE(got.st_mode)
    if mode | (version.mode & version.optional_bits) != version.mode:
        return f"wrong mode: {mode:o} instead of {version.mode:o}"
    owner = got.st_uid, got.st_gid
    return "" if owner == version.owner else f"wrong owner: {owner} instead of {version.owner}"


def compare_stat(got: os.stat_result, history: History, version: Version) -> str:
    if difference := compare_size(got.st_size, version):
        return difference
    differences = [compare_permissions(got, other) for other in history.permitted_permissions(version)]
    if all(differences):
        return differences[-1]
    if not got.st_blocks and version.data.count(0) != len(version.data):
        return "no blocks: st_blocks is 0, so tar -S takes the file for one hole"
    return compare_times(got, history, version)
