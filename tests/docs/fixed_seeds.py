#!/usr/bin/env python3
"""fixed_seeds.py BUILD: no system test of the gate (tests/default.txt) draws a random seed.

Reads each test's script, and the scripts and Python modules that it names, and those that they name. A shell script
must set RANDOM before it reads it, and Python must seed its generator. Random file contents are allowed."""
import re
import sys
from collections.abc import Iterator
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "runner"))
from plan import TESTS, Test, read_tests  # noqa: E402

# The check must find the seeds that these tests draw.
KNOWN_TO_DRAW = ("torture", "history_story", "snapshot_power_cut", "power_loss", "classes_coded_loses_two")

ALWAYS_RANDOM = re.compile(r"\bSRANDOM\b|\bshuf\b|\bsort -R\b|\brandom\.(Random|seed)\(\)|\bSystemRandom\b")
# Pairs of the use of a generator, and the statement that seeds it.
GENERATORS = (
    (re.compile(r"\bRANDOM\b(?!=)"), re.compile(r"\bRANDOM=")),
    (re.compile(r"(?<![\w.])random\.(?!seed\b)[a-z]+\(|^from random import"), re.compile(r"\brandom\.seed\([^)]")),
)


def code_lines(path: Path) -> list[str]:
    return ["" if line.lstrip().startswith("#") else line for line in path.read_text(encoding="utf-8").splitlines()]


def named_files(path: Path) -> Iterator[Path]:
    code = "\n".join(code_lines(path))
    names = re.findall(r"[\w.][\w./-]*\.(?:sh|py)\b", re.sub(r"\$\{?\w+\}?", " ", code))
    names += [f"{module}.py" for module in re.findall(r"^\s*(?:from|import) (\w+)", code, re.MULTILINE)]
    for name in names:
        candidates = (directory / name for directory in (path.parent, *path.parent.parents[:2], TESTS / "system/lib"))
        found = next((file.resolve() for file in candidates if file.is_file()), None)
        if found and found.is_relative_to(TESTS):
            yield found


def random_lines(path: Path) -> Iterator[str]:
    lines = code_lines(path)
    for number, line in enumerate(lines, 1):
        if ALWAYS_RANDOM.search(line) or any(
                use.search(line) and not any(map(seed.search, lines[:number] if path.suffix == ".sh" else lines))
                for use, seed in GENERATORS):
            yield f"{path.relative_to(TESTS.parent)}:{number}: {line.strip()}"


def draws(test: Test) -> list[str]:
    files = [Path(test.command[1]).resolve()]
    for path in files:  # grows while it is read
        files.extend(file for file in dict.fromkeys(named_files(path)) if file not in files)
    return [line for path in files for line in random_lines(path)]


def main() -> int:
    tests = {test.name: test for test in read_tests(Path(sys.argv[1])) if "system" in test.suites}
    rows = re.findall(r"^[^#\n].*: (.*)", (TESTS / "default.txt").read_text(encoding="utf-8"), re.MULTILINE)
    problems = [f"{name} is in tests/default.txt, and draws a random number at {line}"
                for name in " ".join(rows).split() for line in draws(tests[name])]
    problems += [f"the check does not find the seed of {name}" for name in KNOWN_TO_DRAW if not draws(tests[name])]
    for problem in problems:
        print("FAIL:", problem)
    return 1 if problems else 0


sys.exit(main())
