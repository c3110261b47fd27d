"""Sums up meson's JSON log of one or several runs, for tests/run.

Prints the first log of each flaky test, then each skipped test with its reason, each flaky test, each failure, and the
totals. Exits with 1 if a test failed or none passed. A test is flaky if it failed and its repetition passed.

A test gives the reason for a skip in a line "SKIP: REASON", or else in its last line. If it prints such a line and
passes, it has left out a part, and that counts as a skip too."""
import argparse
import json
import re
import sys
from dataclasses import dataclass

SKIP_LINE = re.compile(r"(?:SKIP: |\[  SKIPPED \] (?!\d+ test))(.+)")  # the second form is cmocka's


@dataclass
class Run:
    """One run of one test."""

    title: str  # "PROJECT:SUITE+SUITE / NAME", or only the name in a project with one suite
    result: str
    lines: list[str]

    @property
    def name(self) -> str:
        return self.title.rpartition(" / ")[2]

    @property
    def suites(self) -> list[str]:
        return self.title.rpartition(" / ")[0].rpartition(":")[2].split("+")

    @property
    def passed(self) -> bool:
        return self.result in ("OK", "EXPECTEDFAIL")

    @property
    def failed(self) -> bool:
        return not self.passed and self.result != "SKIP"

    def describe_failure(self) -> str:
        causes = [line for pattern in ("FAIL", "error|ERROR") for line in self.lines if re.search(pattern, line)]
        return f"{self.title}: {causes[0][:200] if causes else self.result}"

    def skip_reasons(self) -> list[str]:
        reasons = list(dict.fromkeys(match[1] for match in map(SKIP_LINE.match, self.lines) if match))
        if self.result == "SKIP" and not reasons:
            return [self.lines[-1] if self.lines else "no reason given"]
        return reasons


def read_runs(path: str) -> list[Run]:
    runs = []
    with open(path, encoding="utf-8", errors="replace") as log:
        # If meson was killed, its last line can be incomplete.
        for test in (json.loads(line) for line in log if line.endswith("\n")):
            lines = [line for stream in ("stdout", "stderr") for line in test.get(stream, "").strip().splitlines()]
            runs.append(Run(test["name"], test["result"], lines))
    return runs


def read_allowed(path: str) -> set[tuple[str, str]]:
    """Returns the pairs of a test's name and a reason."""
    allowed: set[tuple[str, str]] = set()
    with open(path, encoding="utf-8") as file:
        for line in map(str.strip, file):
            if not line or line.startswith("#"):
                continue
            names, _, reason = line.partition(": ")
            if not reason:
                sys.exit(f"{path}: '{line}' is not of the form 'TEST...: REASON'")
            allowed.update((name, reason) for name in names.split())
    return allowed


def report(runs: list[Run], repetitions: list[Run], allowed_path: str | None) -> int:
    """Prints the summary, and returns the exit status."""
    allowed = None if allowed_path is None else read_allowed(allowed_path)
    passed_repetitions = {run.title: run for run in repetitions if run.passed}
    passed, skips, flaky, failures = 0, [], [], []
    for run in runs:
        if run.failed and run.title in passed_repetitions:
            print(f"== the first log of {run.title}, which passed when it was repeated")
            print("".join(f"    {line}\n" for line in run.lines), end="")
            flaky.append(run.describe_failure())
            run = passed_repetitions[run.title]
        if run.failed:
            failures.append(run.describe_failure())
            continue
        passed += run.passed
        for reason in run.skip_reasons():
            what = f"a part of {run.title}" if run.passed else run.title
            if allowed is None or (run.name, reason) in allowed:
                skips.append(f"{what}: {reason}")
            else:
                failures.append(f"{what} was skipped, which {allowed_path} does not allow: {reason}")
    for label, lines in ("skipped:", skips), ("flaky:", flaky), ("FAILED:", failures):
        for line in sorted(lines):
            print(label, line)
    print(f"{passed} passed, {len(failures)} failed" + (f", {len(skips)} skipped" if skips else ""))
    return 1 if failures or not passed else 0


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--allowed-skips", metavar="LIST", help="fail on a skip that LIST lacks; see skips.txt")
    parser.add_argument("--repetitions", metavar="LOG", help="read the second runs of failed tests from LOG")
    parser.add_argument("--list-failed", metavar="SUITE", help="print only the names of the failed tests of SUITE")
    parser.add_argument("log")
    options = parser.parse_args()
    runs = read_runs(options.log)
    if options.list_failed:
        for run in runs:
            if run.failed and options.list_failed in run.suites:
                print(run.name)
        return 0
    return report(runs, read_runs(options.repetitions) if options.repetitions else [], options.allowed_skips)


if __name__ == "__main__":
    sys.exit(main())
