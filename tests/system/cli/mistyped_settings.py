"""mistyped_settings.py SOURCE: gives the usual mistakes to every option and setting of toystore(1), with a node at the
default address. Each must be refused, or cause a warning. An option or a setting without a row below fails the test."""
import os
import re
import shutil
import subprocess
import sys

# A command with @ for the value, a right value, and a number whose unit was left out.
MIRROR = "mirror d --state state {} @ -- false"
OPTIONS = {
    "--node": ("--node @ ls", "127.0.0.1", "3001"),
    "--secret-file": ("--secret-file @ secret --http", "secret", None),
    "--at": ("ls --at @", "first", "5"),
    "--below": ("--secret-file secret secret --http --below @", "d", None),
    "--bwlimit": (MIRROR.format("--bwlimit"), "10M", "5000"),
    "--client": ("--secret-file secret secret --client @", "certificates", None),
    "--compress": ("class d --compress @", "on", None),
    "--snapshots": ("class d --snapshots @", "on", None),
    "--except": ("key add k --append-only --except @", "d", None),
    "--index": ("backup --check --index @ index", "index", None),
    "--last": ("log --last @", "5", None),
    "--only": ("restore d.tar copy --only @", "f", None),
    "--overwrite": (MIRROR.format("--overwrite"), "12345678", None),
    "--since": ("log --since @", "2h", "2"),
    "--state": ("mirror d --state @ -- false", "state", None),
    "--to": ("diff first --to @", "first", "5"),
    "--wait": ("status --wait @", "60", None),
}
SETTINGS = {
    "history": ("config history @", "on", None),
    "copies": ("config copies @", "3", None),
    "quotas": ("quota d @", "10G", "10"),
    "retention": ("config retention @", "1h:2d", "30"),
    "history-limit": ("config history-limit @", "10G", "500"),
    "stripe": ("config stripe @", "2", None),
    "backup-interval": ("config backup-interval @", "1d", "24"),
    "mirror-interval": ("config mirror-interval @", "1h", "60"),
    "quorum": ("config quorum @", "sloppy", None),
}
OPERANDS = [
    ("quota d 10G @", "1000", None),
    ("class d @", "copies", None),
    ("top @", "1", None),
    ("losses --acknowledge @", "1", None),
    ("ring --plan join @", "100", None),
    ("ring --plan copies @", "2", None),
]
# These fail with a right value too, on one node without losses or a receiver.
FAILING = ("mirror ", "config stripe", "losses", "backup --check")
SWITCHES = ("config history @", "class d --")


def run(command, value):
    """Returns the exit status and standard error. A path that exists causes no warning, so none may be left."""
    words = [value if word == "@" else word for word in command.split()]
    before = set(os.listdir())
    done = subprocess.run(["toystore", *words], stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=60)
    for name in set(os.listdir()) - before:
        (shutil.rmtree if os.path.isdir(name) else os.remove)(name)
    return done.returncode, done.stderr


def check(row):
    command, good, without_unit = row
    status, usual = run(command, good)
    fails = command.startswith(FAILING)
    if "warning:" in usual or (status != 0 and not fails):
        yield f"{command} with {good!r}: status {status}: {usual}"
    mistakes = [f"{good},{good}", f"{good} # why", "~/x"] + [without_unit] * bool(without_unit)
    for value in mistakes + ["on", "off"] * (not command.startswith(SWITCHES)):
        status, said = run(command, value)
        is_refused = status != 0 and (not fails or status == 2 or said != usual)
        if not is_refused and "warning:" not in said:
            yield f"{command} takes {value!r} in silence"


def missing_rows(source):
    table = open(f"{source}/fs/cli/options.def").read()
    options = re.findall(r'^CLI_OPTION\(\w+, "([^"]+)", "', table, re.M)
    settings = run("config @", "?")[1].split("There are:")[1].split()
    assert "--node" in options and "copies" in settings
    return set(options) - set(OPTIONS) | set(settings) - set(SETTINGS), settings


def check_flags(source):
    """A flag takes no value, and a word after it is an operand."""
    commands = open(f"{source}/fs/cli/commands.def").read().split("\nCOMMAND(")[1:]
    table = open(f"{source}/fs/cli/options.def").read()
    for name, flag in re.findall(r'^CLI_OPTION\((\w+), "(--[^"]+)", NULL', table, re.M):
        user = next((text for text in commands if f"USES({name}," in text), '"ls"').split('"')[1]
        if run(f"{user} @", f"{flag}=off")[0] != 2:
            yield f"{user} {flag}=off is not refused"


def main(source):
    missing, settings = missing_rows(source)
    rows = [*OPTIONS.values(), *(SETTINGS[name] for name in settings if name in SETTINGS), *OPERANDS]
    failures = [f"{name} has no row in mistyped_settings.py" for name in missing] + list(check_flags(source))
    for row in rows:
        failures += check(row)
    print("\n".join(failures))
    return bool(failures)


sys.exit(main(sys.argv[1]))
