"""Selects tests in a configured build directory, and prints their names, their folders, or the targets they need.

A SELECTOR is a suite (unit), one test of a suite (sim:seeds), or a folder of system tests (system/s3).
Tests are printed in meson's order, in which those with a higher priority come first."""
import argparse
import json
import os
import sys
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from results import read_allowed, read_runs

TESTS = Path(__file__).resolve().parent.parent


@dataclass
class Test:
    name: str
    suites: list[str]
    command: list[str]
    folder: str | None  # of a system test: the first directory below tests/system in its command
    depends: list[str]  # meson's IDs of the targets that the test declares

    def matches(self, selector: str) -> bool:
        if selector.startswith("system/"):
            return "system" in self.suites and selector == f"system/{self.folder}"
        suite, _, name = selector.partition(":")
        return suite in self.suites and name in ("", self.name)


@dataclass
class Stage:
    name: str
    build: str
    selectors: list[str]


def introspect(directory: Path, topic: str) -> Any:
    return json.loads((directory / "meson-info" / f"intro-{topic}.json").read_text(encoding="utf-8"))


def folder_of(command: list[str]) -> str | None:
    for word in command:
        _, found, below = word.rpartition("/tests/system/")
        if found and "/" in below:
            return below.split("/")[0]
    return None


def read_tests(directory: Path) -> list[Test]:
    return [Test(test["name"], [suite.rpartition(":")[2] for suite in test["suite"]], test["cmd"],
                 folder_of(test["cmd"]), test["depends"]) for test in introspect(directory, "tests")]


def read_rows(name: str) -> list[list[str]]:
    rows = [line.split() for line in (TESTS / name).read_text(encoding="utf-8").splitlines()]
    return [row for row in rows if row and not row[0].startswith("#")]


def read_stages() -> list[Stage]:
    return [Stage(row[0], row[1], row[2:]) for row in read_rows("stages.txt")]


def stage_of(test: Test, build: str, stages: list[Stage]) -> str | None:
    """Returns the name of the first stage that selects the test in that build."""
    return next((stage.name for stage in stages if stage.build == build and any(map(test.matches, stage.selectors))),
                None)


def read_passed(directory: Path, allowed_path: str | None) -> set[tuple[str, str]]:
    """Returns the first suite and the name of each test that the logs of tests/run show as passed or duly skipped."""
    allowed = None if allowed_path is None else read_allowed(allowed_path)
    runs = [run for log in directory.glob("meson-logs/run-*.json") for run in read_runs(str(log))]
    return {(run.suites[0], run.name) for run in runs
            if not run.failed and (allowed is None or all((run.name, why) in allowed for why in run.skip_reasons()))}


def needed_targets(directory: Path, selected: list[Test], tests: list[Test]) -> list[str]:
    """Returns the files that ninja must build for the selected tests.

    System tests find programs by their paths without declaring them. They get the product, and all other
    programs and shared libraries that are built by default, except those that the tests of other suites declare."""
    targets = introspect(directory, "targets")
    needed = {target for test in selected for target in test.depends}
    if any(test.suites[0] in ("system", "soak") for test in selected):
        foreign = {target for test in tests if "system" not in test.suites for target in test.depends}
        needed.update(target["id"] for target in targets if target["installed"] or (
            target["build_by_default"] and target["type"] != "static library" and target["id"] not in foreign))
    return [os.path.relpath(file, directory.resolve()) for target in targets if target["id"] in needed
            for file in target["filename"]]


def one_object_per_source(directory: Path) -> list[str]:
    first: dict[str, str] = {}
    for command in json.loads((directory / "compile_commands.json").read_text(encoding="utf-8")):
        if command["output"].endswith(".o"):  # in a project without C, the file lists other commands
            first.setdefault(command["file"], command["output"])
    return list(first.values())


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("output", choices=("names", "folders", "targets"))
    parser.add_argument("directory", type=Path, help="the build directory, which has the name of its build")
    parser.add_argument("selectors", metavar="SELECTOR", nargs="+")
    parser.add_argument("--stage", help="leave out the tests of other stages; see stages.txt")
    parser.add_argument("--not-passed", action="store_true", help="leave out the tests that the last run has passed")
    parser.add_argument("--allowed-skips", metavar="LIST", help="a skip that LIST lacks has not passed")
    parser.add_argument("--every-source", action="store_true", help="add targets that compile every source once")
    options = parser.parse_args()

    tests = read_tests(options.directory)
    for selector in options.selectors:
        if ":" in selector and not any(test.matches(selector) for test in tests):
            suite, _, name = selector.partition(":")
            sys.exit(f"tests/run: '{name}' is not a {suite} test")
    selected = [test for test in tests if any(map(test.matches, options.selectors))]
    if options.stage:
        stages = read_stages()
        selected = [test for test in selected if stage_of(test, options.directory.name, stages) == options.stage]
    if options.not_passed:
        passed = read_passed(options.directory, options.allowed_skips)
        selected = [test for test in selected if (test.suites[0], test.name) not in passed]

    if options.output == "names":
        lines = [test.name for test in selected]
    elif options.output == "folders":
        lines = sorted({test.folder for test in selected if test.folder})
    else:
        lines = needed_targets(options.directory, selected, tests)
        lines += one_object_per_source(options.directory) if options.every_source else []
    print("".join(f"{line}\n" for line in lines), end="")


if __name__ == "__main__":
    main()
