#!/usr/bin/env python3
"""test_list.py BUILD: checks the project's real list of tests against what tests/run assumes.

Every test is in a stage, no stage is too large, names are unambiguous, and the gate compiles every source."""
import subprocess
import sys
from collections import Counter
from collections.abc import Iterator
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "runner"))
from plan import TESTS, Test, read_stages, read_tests, stage_of  # noqa: E402

OUTSIDE_QUALIFICATION = (["soak"], ["containers"])  # --long and --containers run them
SYSTEM_TESTS_PER_STAGE = 110  # at 14 s each on a slow machine, with 12 minutes for packages and builds


def stage_problems(tests: list[Test]) -> Iterator[str]:
    stages = read_stages()
    manual = (TESTS / "README.md").read_text(encoding="utf-8")
    for test in tests:
        if test.suites not in OUTSIDE_QUALIFICATION and not stage_of(test, "plain", stages):
            yield f"the test {test.name} is in no stage; add its suite to tests/stages.txt"
    for stage in stages:
        own = [test for test in tests if stage_of(test, stage.build, stages) == stage.name]
        for selector in stage.selectors:
            if not any(test.matches(selector) for test in own):
                yield f"in the stage {stage.name}, {selector} selects no test"
        if sum("system" in test.suites for test in own) > SYSTEM_TESTS_PER_STAGE:
            yield f"the stage {stage.name} has more than {SYSTEM_TESTS_PER_STAGE} system tests; split it"
        if f"| `{stage.name}` |" not in manual:
            yield f"tests/README.md does not list the stage {stage.name}"


def name_problems(tests: list[Test]) -> Iterator[str]:
    """tests/run gives names to meson, so tests that can run in one phase need different names."""
    system = [test for test in tests if "system" in test.suites]
    others = [test for test in tests if test.suites != ["system"]]
    for group in system, others:
        for name, count in Counter(test.name for test in group).items():
            if count > 1:
                yield f"{count} tests have the name {name}; rename one"


def source_problems(build: Path) -> Iterator[str]:
    """Asks ninja which sources it would compile with the option that the gate and the stage lint use."""
    def output_of(*command: str | Path) -> list[str]:
        return subprocess.run(command, check=True, capture_output=True, text=True).stdout.splitlines()

    targets = output_of(sys.executable, "-B", TESTS / "runner/plan.py", "targets", build, "lint", "--every-source")
    commands = output_of("ninja", "-C", build, "-t", "commands", "build.ninja", *targets)
    compiled = {(build / command.rpartition(" -c ")[2]).resolve() for command in commands if " -c " in command}
    for folder in "fs", "node", "tests":
        for source in (TESTS.parent / folder).rglob("*.c"):
            if source not in compiled and source.name != "fuzz_libfuzzer.c":  # the stage libfuzzer compiles it
                yield f"the gate does not compile {source}"


def main() -> int:
    build = Path(sys.argv[1])
    tests = read_tests(build)
    problems = [*stage_problems(tests), *name_problems(tests), *source_problems(build)]
    for problem in problems:
        print("FAIL:", problem)
    return 1 if problems else 0


sys.exit(main())
