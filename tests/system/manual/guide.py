"""Read the commands and the expected output of a guide in man/.

guide.py steps GUIDE HEADING DIR   write the section's ```sh blocks to DIR/01.sh, 02.sh, ..., and the
                                   ```text block that follows one to DIR/01.expected, ...
guide.py check EXPECTED OUTPUT     fail unless OUTPUT has each line of EXPECTED
guide.py procedures GUIDE          list the headings that have a block which starts with "# on"
"""
import pathlib
import re
import sys


def blocks(guide):
    """Yield (heading, language, text) for each fenced block, without its indentation."""
    heading, language, indent, lines = None, None, 0, []
    for line in pathlib.Path(guide).read_text().splitlines():
        fence = re.fullmatch(r"( *)```(\w*)", line)
        if fence and language is None:
            indent, language, lines = len(fence[1]), fence[2], []
        elif fence:
            yield heading, language, "".join(lines)
            language = None
        elif language is not None:
            lines.append(line[indent:] + "\n")
        elif line.startswith("#"):
            heading = line.lstrip("# ")


def steps(guide, wanted, directory):
    number = 0
    for heading, language, text in blocks(guide):
        if heading == wanted and language == "sh":
            number += 1
            pathlib.Path(directory, f"{number:02}.sh").write_text(text)
        elif heading == wanted and language == "text":
            pathlib.Path(directory, f"{number:02}.expected").write_text(text)
    if number == 0:
        sys.exit(f"{guide} has no commands under the heading '{wanted}'")


def normalize(line, is_terminal):
    if not is_terminal:
        line = re.sub(r"(all is well); \d+ more nodes? can fail", r"\1", line)
        line = re.sub(r"^quorum: ", "quorum ", line)
    line = re.sub(r"^(last check|last backup): .*", r"\1", line)
    line = re.sub(r"\d{4}-\d\d-\d\dT[\d.]+", "TIME", line)
    return re.sub(r"\d+ % full", "N % full", " ".join(line.split()))


def check(expected, output):
    """Each expected line needs an output line of its own, in any order. "..." matches any text.

    The guides show status as on a terminal. In a pipe, its summary ends before the fault tolerance,
    and the quorum is one of its fields.
    """
    text = pathlib.Path(output).read_text(errors="replace")
    is_terminal = not re.search(r"^toystore: .*all is well$", text, re.M)
    lines = [normalize(line, is_terminal) for line in text.splitlines()]
    for wanted in pathlib.Path(expected).read_text().splitlines():
        pattern = "(toystore: )?" + ".*".join(map(re.escape, normalize(wanted, is_terminal).split("...")))
        found = next((line for line in lines if re.fullmatch(pattern, line)), None)
        if found is None:
            sys.exit(f"the output lacks the line: {wanted}")
        lines.remove(found)


def procedures(guide):
    print(*sorted({heading for heading, _, text in blocks(guide) if text.startswith("# on ")}), sep="\n")


{"steps": steps, "check": check, "procedures": procedures}[sys.argv[1]](*sys.argv[2:])
