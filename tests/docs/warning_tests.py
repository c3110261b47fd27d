#!/usr/bin/env python3
"""warning_tests.py SOURCE: every kind of warning is in toystore-trouble(7), and has a test in
warnings.txt that raises it and sees it end."""
import pathlib
import re
import sys

source = pathlib.Path(sys.argv[1])
problems = []

kinds = []
for table, macro in (("node/core/report/health.def", "HEALTH"), ("fs/verdict/warnings.def", "WARNING")):
    found = re.findall(rf"^{macro}\((\w+)", (source / table).read_text(), re.M)
    if not found:
        problems.append(f"{table} has no kinds")
    kinds += found

lines = (source / "tests/docs/warnings.txt").read_text().splitlines()
rows = [line.split() for line in lines if line and not line.startswith("#")]
manual = (source / "man/toystore-trouble.7").read_text()
for kind in kinds:
    if kind not in [row[0] for row in rows]:
        problems.append(f"{kind} has no test in tests/docs/warnings.txt")
    if not re.search(rf"^\..*\bCm .*\b{kind}\b", manual, re.M):
        problems.append(f"{kind} is not in toystore-trouble(7)")

for kind, name in rows:
    test = source / "tests" / name
    if kind not in kinds:
        problems.append(f"{kind} is no kind of warning")
    if not test.is_file():
        problems.append(f"{kind}: there is no tests/{name}")
        continue
    if not re.search(rf"['_]{test.stem.removeprefix('test_')}['.]", (test.parent / "meson.build").read_text()):
        problems.append(f"{kind}: no meson.build runs tests/{name}")
    # The end must come after the start, in code that is no comment.
    call = r"^(?! *(?:#|/?\*))[^\n]*\bwarning_{}\b[^\n]*\b{}\b"
    if not re.search(call.format("raised", kind) + r"(?s:.*)" + call.format("ended", kind), test.read_text(), re.M):
        problems.append(f"{kind}: tests/{name} does not call warning_raised and then warning_ended for it")

print(*problems, sep="\n")
sys.exit(1 if problems else 0)
