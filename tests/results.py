"""results.py [--allowed-skips LIST] LOG: sums up meson's JSON log of one or several runs, for tests/run.

Prints each skipped test with its reason, then each failure, then the totals. Exits with 1 if a test failed or none
passed. With LIST (see skips.txt), a skip that it does not allow counts as a failure.

A test gives the reason for a skip in a line "SKIP: REASON", or else in its last line. If it prints such a line and
passes, it has left out a part, and that counts as a skip too."""
import argparse
import json
import re
import sys

SKIP_LINE = re.compile(r"(?:SKIP: |\[  SKIPPED \] (?!\d+ test))(.+)")  # the second form is cmocka's


def read_allowed(path):
    """Returns the pairs of a test's name and a reason."""
    allowed = set()
    with open(path, encoding="utf-8") as file:
        for line in map(str.strip, file):
            if not line or line.startswith("#"):
                continue
            names, _, reason = line.partition(": ")
            if not reason:
                sys.exit(f"{path}: '{line}' is not of the form 'TEST...: REASON'")
            allowed.update((name, reason) for name in names.split())
    return allowed


def skip_reasons(result, lines):
    reasons = list(dict.fromkeys(match[1] for match in map(SKIP_LINE.match, lines) if match))
    if result == "SKIP" and not reasons:
        return [lines[-1] if lines else "no reason given"]
    return reasons


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--allowed-skips")
    parser.add_argument("log")
    options = parser.parse_args()
    allowed = None if options.allowed_skips is None else read_allowed(options.allowed_skips)
    passed, skips, failures = 0, [], []
    with open(options.log, encoding="utf-8", errors="replace") as log:
        tests = [json.loads(line) for line in log]
    for test in tests:
        name, result = test["name"], test["result"]
        lines = [line for stream in ("stdout", "stderr") for line in test.get(stream, "").strip().splitlines()]
        if result not in ("OK", "EXPECTEDFAIL", "SKIP"):
            causes = [line for pattern in ("FAIL", "error|ERROR") for line in lines if re.search(pattern, line)]
            failures.append(f"{name}: {causes[0][:200] if causes else result}")
            continue
        passed += result != "SKIP"
        for reason in skip_reasons(result, lines):
            what = name if result == "SKIP" else f"a part of {name}"
            if allowed is None or (name.rpartition(" / ")[2], reason) in allowed:
                skips.append(f"{what}: {reason}")
            else:
                failures.append(f"{what} was skipped, which {options.allowed_skips} does not allow: {reason}")
    for line in sorted(skips):
        print("skipped:", line)
    for line in sorted(failures):
        print("FAILED:", line)
    print(f"{passed} passed, {len(failures)} failed" + (f", {len(skips)} skipped" if skips else ""))
    return 1 if failures or not passed else 0


sys.exit(main())
