"""Reads the commands, options and recipes of a release's manual, which is the directory MAN.

manual.py recipes MAN DIR      write each recipe of the man pages that needs no other machines to a file in DIR
manual.py uncovered MAN CALLS  fail unless the file CALLS has each command and option, also as each example
                               combines them

CALLS has a line for each successful call of a program, with its arguments between tabs.
"""
import pathlib
import re
import sys
from collections.abc import Iterator

PROGRAM_PAGES = {"toystore": "toystore.1", "toystored": "toystored.8", "mount.toystore": "mount.toystore.8"}
# The steps run these commands in a cluster that is in the right state, and old_guides.sh on simulated machines.
NEEDS_MACHINES = re.compile(
    r"systemctl|toystored |mount[. ]|/etc/(toystore|prometheus)|\b(leave|remove|replace|drain)\b")


def blocks(page: pathlib.Path) -> Iterator[str]:
    """Yields the examples that call toystore."""
    text = page.read_text()
    if page.suffix == ".md":
        found = re.findall(r"```sh\n(.*?)```", text, re.S) + re.findall(r"`(toystore [^`]*)`", text)
    else:
        found = [(block or line + "\n").replace("\\e", "\\").replace("\\&", "")
                 for block, line in re.findall(r"^\.Bd -literal.*\n((?:.*\n)*?)\.Ed|^\.Dl (.*)", text, re.M)]
    for block in found:
        if block.startswith("$ "):  # followed by its output
            block = "".join(re.findall(r"^\$ (.*\n)", block, re.M))
        if re.search(r"(^|[\s(])toystore ", block):
            yield block


def pages(man: pathlib.Path) -> list[pathlib.Path]:
    return sorted(page for page in man.iterdir() if page.suffix in (".1", ".7", ".8", ".md"))


def items(page: pathlib.Path) -> Iterator[tuple[str, int, str]]:
    """Yields the section, the depth and the text of each list item that names a word or an option."""
    section, depth = "", 0
    for line in page.read_text().splitlines():
        depth += line.startswith(".Bl") - line.startswith(".El")
        if line.startswith(".Sh "):
            section = line[4:]
        elif re.match(r"\.It (Cm|Fl) ", line):
            yield section, depth, line[4:]


def words_of(item: str) -> list[str]:
    """Returns the literal words and options of an mdoc synopsis."""
    words, macro = [], ""
    for token in item.replace("Fl Fl ", "Fl -").split():
        if re.fullmatch("[A-Z][a-z]", token):
            macro = token
        elif re.search("[a-zA-Z]", token) and token != "no" and macro in ("Cm", "Fl"):
            words.append("-" + token if macro == "Fl" else token)
    return words


def demands(man: pathlib.Path) -> Iterator[frozenset[str]]:
    """Yields the sets of words that some call must have."""
    commands = set()
    for program, name in PROGRAM_PAGES.items():
        for section, depth, item in items(man / name):
            words = words_of(item)
            if program != "toystore":
                if re.search("DESCRIPTION|OPTIONS", section):
                    yield from (frozenset((program, *word.split("="))) for word in words)
            elif depth == 1 and re.search("DESCRIPTION|COMMANDS", section):
                command = words_of(re.match(r"(Cm [a-z -]+)*", item)[0])
                commands.update(command[:1])
                yield from (frozenset((program, *command, word)) for word in words)
    if not {"put", "status", "leave"} <= commands:
        sys.exit("FAIL: cannot find the commands in toystore.1")
    for page in pages(man):
        for block in blocks(page):
            for call in re.findall(r"(?<![\w./-])toystore ((?:(?! toystore )[^|;&#)\n])*)", block.replace("\\\n", "")):
                words = call.split(" -- ")[0].split()
                command = [word for word in words if word in commands][:1]
                if command:
                    yield frozenset(("toystore", *command,
                                     *(word for word in words if re.match("(?!--node)--?[a-z]", word))))


def uncovered(man: str, calls: str) -> str | None:
    made = [set(re.split("[\t,=]", line)) for line in pathlib.Path(calls).read_text(errors="replace").splitlines()]
    missing = {" ".join(sorted(words, reverse=True)) for words in demands(pathlib.Path(man))
               if not any(words <= call for call in made)}
    return "\n".join(f"FAIL: the manual has what no step runs with success: {words}"
                     for words in sorted(missing)) or None


def recipes(man: str, directory: str) -> None:
    found = [block for page in pages(pathlib.Path(man)) if page.suffix != ".md" for block in blocks(page)]
    for number, block in enumerate(dict.fromkeys(found)):
        if not NEEDS_MACHINES.search(block):
            pathlib.Path(directory, f"{number:03}").write_text(block)


sys.exit({"recipes": recipes, "uncovered": uncovered}[sys.argv[1]](*sys.argv[2:]))
