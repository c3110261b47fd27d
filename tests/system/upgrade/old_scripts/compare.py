"""compare.py PROTOCOL OLD NEW PAGE: compares the results of the steps in the directories OLD and NEW.

Each difference must be in accepted.txt, and each entry of that file for PROTOCOL must occur, and have its text in
the list of differences PAGE. record.sh describes the results and the kinds of steps.
"""
import json
import pathlib
import re
import sys
from collections.abc import Iterator
from typing import NamedTuple

HERE = pathlib.Path(__file__).parent
sys.path.insert(0, str(HERE.parent))
from json_covers import missing  # noqa: E402


class Result(NamedTuple):
    kind: str
    status: str
    command: str
    output: str
    errors: str


class Accepted(NamedTuple):
    protocols: str
    pattern: str
    text: str


def read_results(directory: str) -> list[Result]:
    return [Result(*step.read_text().rstrip("\n").split("\t", 2),
                   *(step.with_suffix(suffix).read_text(errors="replace") for suffix in (".out", ".err")))
            for step in sorted(pathlib.Path(directory).glob("*.step"))]


def read_accepted() -> list[Accepted]:
    lines = [line for line in (HERE / "accepted.txt").read_text().splitlines() if line and not line.startswith("#")]
    return [Accepted(*first.split(maxsplit=1), second.strip())
            for first, second in zip(lines[::2], lines[1::2], strict=True)]


def shapes(output: str) -> set[tuple[str, ...]]:
    """Returns the columns of each line. Numbers, versions, IDs and times become N, since they differ between runs."""
    output = re.sub(r"\d+\.\d+\.\d+[+-]\S+|\b[0-9a-f]{8,}\b|-?\d+([.:T-]\d+)*", "N", output)
    return {tuple(line.split()) for line in output.splitlines() if line.strip()}


def column_differences(old: str, new: str, allows_new_lines: bool) -> Iterator[str]:
    """Columns may be added only at the end of a line."""
    before, now = shapes(old), shapes(new)
    for line in sorted(before):
        if not any(other[:len(line)] == line for other in now):
            yield "lacks the line: " + " ".join(line)
    for line in [] if allows_new_lines else sorted(now):
        if not any(line[:len(other)] == other for other in before):
            yield "has the new line: " + " ".join(line)


def json_differences(old: str, new: str) -> Iterator[str]:
    def values(text: str) -> list[object]:
        decoder, found = json.JSONDecoder(), []
        while text := text.lstrip():
            value, end = decoder.raw_decode(text)
            found.append(value)
            text = text[end:]
        return found

    try:
        yield from (f"lacks the key: {key}" for key in missing(values(old), values(new), False))
    except ValueError:
        if old != new:
            yield "prints no JSON"


def differences(old: Result, new: Result) -> Iterator[str]:
    if old.kind == "any" and new.status == "0":
        return
    if old.status != new.status:
        yield f"exits with {new.status}, not {old.status}"
    elif old.kind in ("exact", "fails") and old.output != new.output:
        yield f"prints {new.output!r}, not {old.output!r}"
    elif old.kind == "json":
        yield from json_differences(old.output, new.output)
    elif old.kind in ("rows", "fields"):
        yield from column_differences(old.output, new.output, old.kind == "fields")


def failures(protocol: str, old_results: list[Result], new_results: list[Result], listed: str) -> Iterator[str]:
    accepted = [entry for entry in read_accepted() if protocol in entry.protocols.split(",")]
    unused = set(accepted)
    for old, new in zip(old_results, new_results, strict=True):
        if old.kind not in ("recipe", "any") and (old.status == "0") == (old.kind == "fails"):
            yield f"{old.command}: the step is wrong, since the release exits with {old.status}: {old.errors}"
        for difference in differences(old, new):
            line = f"{old.command}: {difference}"
            entries = {entry for entry in accepted if re.search(entry.pattern, line)}
            unused -= entries
            if not entries:
                yield line + (f" ({new.errors.strip()})" if old.status != new.status else "")
    yield from (f"an accepted difference no longer occurs: {entry.pattern}" for entry in unused)
    yield from (f"differences.md lacks the text: {entry.text}" for entry in accepted if entry.text not in listed)


def main(protocol: str, old: str, new: str, page: str) -> str | None:
    listed = " ".join(pathlib.Path(page).read_text().split())
    old_results = read_results(old)
    print(f"compared {len(old_results)} steps")
    return "\n".join(f"FAIL: {failure}"
                     for failure in failures(protocol, old_results, read_results(new), listed)) or None


sys.exit(main(*sys.argv[1:]))
