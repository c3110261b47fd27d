"""Runs every command of commands.def with names that hold quotes, controls and bytes that are not UTF-8.

No output has a control character or a forged line, JSON parses and keeps every byte, a suggested
command works when it is pasted, and a command that cannot write its output fails.

Usage: odd_names.py HOST MOUNT DISK, in a directory that has the logs of the node and the mount."""
import glob
import itertools
import json
import os
import pty
import re
import subprocess
import sys
import time
import tty
import unicodedata
import urllib.error
import urllib.parse
import urllib.request

HOST, MOUNT, DISK = sys.argv[1], os.path.abspath(sys.argv[2]), os.path.abspath(sys.argv[3])
TOYSTORE = ["toystore", "--node", HOST]
QUOTES = "it's \"a\\n\" $(b) *"
CONTROLS = "a\x1b[2J\r\t\n<0>forged\x9b\u202e\u2028"
BYTES = os.fsdecode(b"caf\xe9\x9b")
ODD = QUOTES + CONTROLS + BYTES
NAMES = [QUOTES, CONTROLS, BYTES, ODD]
FILE, GONE, NOTHING = f"{ODD}/{ODD}", f"{ODD}/gone{ODD}", "no" + ODD
SHELL_WORD = r"""(?:-- )?(?:"\$\(printf '[^']*'\)"|\$'[^']*'|'[^']*'|\\'|[\w./-])+"""
failures = []
serials = itertools.count()

# For each command: the exit status, and the arguments. "#" becomes a new number in each run, and a
# status in a list marks a case that can run only once.
CASES = {
    "put": [(0, FILE, "x"), (1, ODD, "x"), (2, "./" + ODD, "x")],
    "get": [(0, FILE), (1, NOTHING), (1, "--at", ODD, FILE), (1, "--at", QUOTES, NOTHING)],
    "rm": [(1, NOTHING), (1, ODD), (1, f"{MOUNT}/{NOTHING}"), (1, "-r", NOTHING)],
    "ls": [(0,), (0, ODD), (1, NOTHING), (2, "--" + ODD)],
    "du": [(0,), (0, ODD), (0, "--physical"), (1, NOTHING)],
    "quota": [(0, ODD, "50G"), (0, CONTROLS, "1G"), (0,), (0, ODD), (2, ODD, ODD)],
    "class": [(0, ODD, "copies"), (0,), (0, ODD, "--rewrite"), (1, NOTHING, "copies")],
    "status": [(0, "--no-wait"), (0, "-v", "--no-wait"), (2, "--wait", ODD)],
    "members": [(0,), (2, "--node", ODD + ":x")],
    "top": [(2, ODD)],  # and check_top()
    "log": [(0,), (2, "--since", ODD)],
    "disks": [(0,), (1, "drain", ODD, ODD), (1, "drain", "n1", ODD)],
    "ring": [(0,), (2, "--plan", ODD)],
    "config": [(0,), (0, "quotas"), (2, ODD), (2, "history", ODD), (2, "retention", ODD),
               (2, "copies", ODD)],
    "clock": [(0,)],
    "upgrade": [(0,), (2, ODD)],
    "leave": [(2, "--secret-file", ODD)],
    "join": [(2, "--secret-file", ODD)],
    "resume": [(2, "--secret-file", ODD)],
    "remove": [(1, ODD)],
    "replace": [(1, ODD, NOTHING, "--wait", "0")],
    "stat": [(0, FILE), (1, NOTHING)],
    "locate": [(0, ODD)],
    "check": [(0, ODD), (1, NOTHING), (2, f".toystore/at/{QUOTES}/{ODD}")],
    "repair": [([0],)],
    "losses": [(0,), (2, "--acknowledge", ODD)],
    "locks": [(0,), (0, ODD), (0, FILE), (1, NOTHING)],
    "report": [([0], ODD + ".tgz"), (1, ODD + ".tgz"), (1, NOTHING + "/x")],
    "collect": [(0,)],
    "history": [(0,), (0, FILE), (1, NOTHING), (1, "--forget", NOTHING)],
    "snapshot": [(0, QUOTES + "#"), (2, CONTROLS), (2, BYTES), (2, "a\x9b"), (1, "--release", ODD)],
    "diff": [(0, QUOTES), (1, QUOTES, NOTHING), (1, ODD)],
    "undelete": [([0], GONE), (1, FILE), (1, NOTHING)],
    "cp": [([0], "-r", ODD, "twin" + ODD), (1, FILE, FILE), (1, NOTHING, "x"), (1, ODD, "x"),
           (1, FILE, NOTHING + "/x")],
    "backup": [(0, "-", "plain"), (0, ODD + ".tar", ODD), (1, "a.tar", NOTHING), (1, FILE)],
    "restore": [(0, ODD + ".tar", "copy" + ODD), (1, NOTHING), (1, ODD + ".tar", "--only", NOTHING)],
    "mirror": [([0], "--state", ODD + ".state", "--", ODD, *TOYSTORE, "receive", "far" + ODD),
               ([1], "--state", ODD + ".state", "--", ODD, NOTHING),
               ([1], "--state", ODD + ".state", "--", "plain", "true")],
    "receive": [([0], "--promote", "far" + ODD), (1, "--promote", NOTHING)],
    "secret": [(0,), (1, "--http", "--secret-file", ODD)],
    "key": [(0, "add", "key#", "--below", ODD, "--below", NOTHING), (0, "ls"), (2, "add", ODD),
            (1, "rm", ODD)],
    "help": [(0,), (0, "ls"), (2, ODD)],
}


def expect(condition, *what):
    if not condition:
        failures.append(what)
        print("FAIL:", *map(ascii, what), flush=True)


def run(*arguments, program=TOYSTORE, **options):
    options = {"stdout": subprocess.PIPE, "input": b"", **options}
    words = [word.replace("#", str(next(serials))) for word in arguments]
    return subprocess.run([*program, *words], stderr=subprocess.PIPE, timeout=120, **options)


def must(*arguments, **options):
    result = run(*arguments, **options)
    assert result.returncode == 0, result
    return result.stdout


def on_terminal(*arguments):
    """Returns all that the command prints on a terminal."""
    master, slave = pty.openpty()
    tty.setraw(slave)
    process = subprocess.Popen([*TOYSTORE, *arguments], stdin=subprocess.DEVNULL, stdout=slave,
                               stderr=slave)
    os.close(slave)
    output = b""
    try:
        while piece := os.read(master, 65536):
            output += piece
    except OSError:  # the command has closed the terminal
        pass
    process.wait()
    os.close(master)
    return output


def expect_text(output, *what):
    text = output.decode(errors="surrogateescape")
    has_control = re.search("[\0-\x09\x0b-\x1f\x7f-\x9f\u2028-\u202e\udc80-\udcff]", text)
    expect(not has_control and not re.search("^<0>", text, re.M), "not text:", *what, output[:600])


def expect_lost_output_fails(*arguments, program=TOYSTORE):
    with open("/dev/full", "wb") as full:
        results = {b"No space left": run(*arguments, program=program, stdout=full),
                   b"Bad file desc": run(*arguments, program=program, preexec_fn=lambda: os.close(1))}
    for cause, result in results.items():
        expect(result.returncode > 0 and result.stderr.count(cause) == 1, "lost output:", result)


def check_case(command, status, *arguments):
    result = run(command, *arguments)
    is_archive = command == "backup" and arguments[0] == "-"
    expect([result.returncode] in ([status], status), "status:", result)
    expect_text(result.stderr + (b"" if is_archive else result.stdout), command, *arguments)
    if isinstance(status, list) or not result.stdout:
        return
    expect_lost_output_fails(command, *arguments)
    if command in ("backup", "get", "help", "secret", "snapshot"):  # they print no JSON
        return
    expect_lost_output_fails("--json", command, *arguments)
    result = run("--json", command, *arguments)
    expect_text(result.stdout + result.stderr, "--json", command, *arguments)
    json.loads(result.stdout)


def check_all_commands():
    with open(os.path.dirname(__file__) + "/../../../fs/cli/commands.def") as table:
        commands = re.findall(r'^COMMAND\("(\w+)"', table.read(), re.M)
    expect(set(commands) == set(CASES), "commands without a case:", set(commands) ^ set(CASES))
    for command, cases in CASES.items():
        for case in cases:
            check_case(command, *case)
    for program, option in itertools.product(["toystore", "toystored", "mount.toystore"],
                                             ["--help", "--version"]):
        expect_lost_output_fails(option, program=[program])
    for program in "toystored", "mount.toystore":
        expect_text(run("--" + ODD, program=[program]).stderr, program)


def name_of(item, key):
    return os.fsdecode(bytes.fromhex(item[key + "_hex"])) if key + "_hex" in item else item[key]


def names_of(item, key):
    return [os.fsdecode(bytes.fromhex(name)) for name in item.get(key + "_hex", [])] or item[key]


def report(*arguments):
    return json.loads(run("--json", *arguments).stdout)


def check_listings():
    """JSON has the exact names, and a pipe those that a script can read as lines."""
    expect({name_of(entry, "name") for entry in report("ls", "names")} == set(NAMES), "ls --json")
    for listing, key in ((report("du")["below"], "name"), (report("du", "--physical")["below"], "name"),
                         (report("quota"), "path"), (report("class"), "path"),
                         ([report("locate", ODD)], "key")):
        expect(ODD in [name_of(item, key) for item in listing], "JSON:", listing)
    expect(set(names_of(report("key", "ls")[0], "directories")) == {ODD, NOTHING}, "key ls --json")
    expect(must("ls", "piped") == b'"\\"a\\\\n\\""\na "b" \\c\ncaf\xe9\n', "ls in a pipe")
    expect(on_terminal("ls", "piped") == b'"\\"a\\\\n\\""\n"a \\"b\\" \\\\c"\n"caf\\351"\n', "ls")
    for arguments in ["ls", "-l", ODD], ["du"], ["quota"], ["history"], ["disks"], ["members"]:
        expect_text(on_terminal(*arguments), "terminal:", *arguments)
    expect(must("quota", ODD).split(b"  ")[-1].strip() in must("config", "quotas"), "config quotas")
    expect(must("get", "--no-follow", f"{ODD}/link") == os.fsencode(ODD), "get prints data")


def width(text):
    return sum(0 if unicodedata.combining(c) else 1 + (unicodedata.east_asian_width(c) == "W")
               for c in text)


def check_top():
    runs = [subprocess.Popen([*TOYSTORE, "top", "1", *more], stdout=subprocess.PIPE)
            for more in ([], ["--json"])]
    with open("/dev/full", "wb") as full:
        expect(b"No space left" in run("top", "1", stdout=full).stderr, "top >/dev/full")
    table, encoded = (process.communicate()[0] for process in runs)
    expect_text(table + encoded, "top")
    expect(len({width(line) for line in table.decode().split("\n") if line}) == 1, "top:", table)
    expect(MOUNT in [name_of(row, "name") for row in json.loads(encoded)["clients"]], encoded)


def check_log():
    for user in "Büro", "日本語", "e\u0301", "x" * 32:
        must("quota", "plain", "50G", env={**os.environ, "SUDO_USER": user})
    lines = must("log", "--last", "4").decode().splitlines()
    expect(len(lines) == 4 and all(line.endswith(" plain to 50.0 GiB") for line in lines), lines)
    expect(len({width(line) for line in lines[:3]}) == 1 and ")  quota  " in lines[3], lines)
    must("quota", "plain", "1000000")
    changes = report("log")["changes"]
    expect(changes[-1]["change"].endswith("976.6 KiB (1000000 bytes)"), changes[-1])
    expect(report("log", "--last", "2", "--since", "1h")["changes"] == changes[-2:], "--last")
    second = changes[-1]["us"] // 10**6
    for since in second, second + 1:
        wanted = [change for change in changes if change["us"] >= since * 10**6]
        expect(report("log", "--since", f"@{since}")["changes"] == wanted, "--since", since)
    expect(must("log", "--since", "0s") == b"" and run("log", "--last", "0").returncode == 2, "log")
    expect(on_terminal("losses") == b"toystore: there are no losses\n", "losses on a terminal")
    expect(run("losses").stderr == b"", "losses in a pipe")


def paste(command):
    script = f'toystore() {{ command toystore --node {HOST} "$@"; }}; {command}'
    return subprocess.run(["sh", "-c", script], capture_output=True, timeout=120)


def check_suggestions():
    must("snapshot", "--", "-it's")
    must("put", "added", "x")
    must("snapshot", "new one")
    said = run("diff", "--", "-it's", "new one").stderr.decode()
    expect(paste(said.partition("run: ")[2]).stdout == b"added    added\n", "diff:", said)
    said = run("check", ".toystore/at/new one").stderr
    expect(said.endswith(b"the key of the whole store is /\n"), said)


def fetch(path):
    try:
        return urllib.request.urlopen(f"http://{HOST}:8080/{urllib.parse.quote(os.fsencode(path))}").read()
    except urllib.error.HTTPError as error:
        return error.read()


def wait_for(condition, what):
    deadline = time.monotonic() + 60
    while not (result := condition()):
        assert time.monotonic() < deadline, what
        time.sleep(0.1)
    return result


def check_lost_files():
    lost = {"-" + QUOTES, "lost" + CONTROLS, "lost" + ODD + "x" * 100}
    for name in lost:
        must("put", "--", name, input=os.urandom(200000))
    for pack in glob.glob(glob.escape(DISK) + "/packs/*"):
        with open(pack, "r+b") as file:
            file.write(bytes(os.path.getsize(pack)))
    said = run("repair").stderr
    expect_text(said, "repair")
    expect(b"no readable copy" in said and b"caf\\\\351" not in said, "repair escapes a name twice:", said)
    wait_for(lambda: {name for loss in report("losses")["losses"] for name in names_of(loss, "paths")}
             >= lost, "the losses are not recorded")
    expect({name_of(found, "path") for found in report("check")["findings"]} == lost, "check --json")
    for command, options in itertools.product(["check", "losses", "status"], [[], ["--json"]]):
        result = run(command, *options)
        expect_text(result.stdout + result.stderr, command, *options)
        expect_lost_output_fails(command, *options)
    expect_text(on_terminal("status", "--no-wait"), "status on a terminal")
    for path in ".toystore/health", ".toystore/status", ".toystore/cluster", ".toystore/metrics", NOTHING:
        expect_text(fetch(path), "HTTP:", path)

    def delete_as_suggested():
        for command in re.findall("toystore rm " + SHELL_WORD, run("status").stderr.decode()):
            paste(command)
        return not lost & {name_of(entry, "name") for entry in report("ls")}

    wait_for(delete_as_suggested, "the suggested commands do not delete the lost files")


def fill_store():
    for name in NAMES:
        must("put", "names/" + name, "x")
    for path in (FILE, GONE, CONTROLS + "/file", "plain/file", 'piped/"a\\n"', 'piped/a "b" \\c',
                 "piped/caf\udce9"):
        must("put", path, "x")
    os.symlink(ODD, f"{MOUNT}/{ODD}/link")
    must("snapshot", QUOTES)
    must("rm", GONE)


fill_store()
check_top()
check_all_commands()
check_listings()
check_log()
check_suggestions()
check_lost_files()
for log in glob.glob("*.log"):
    with open(log, "rb") as lines:
        for entry in lines:
            expect_text(entry, log)
sys.exit(1 if failures else 0)
