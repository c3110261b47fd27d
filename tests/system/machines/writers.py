"""writers.py WORK ADDRESS...: has each machine write files, and read its own and the others' (file_agent.py).

The record of acknowledged writes is here, where no fault reaches it, and one clock orders all calls. A read must
return what was fsynced before it began, or something later. Each violation is added to WORK/failures, and so is each
failed call. The test steers the writer of an ADDRESS through these files in WORK:

  excused-ADDRESS  while it exists, calls may fail. They must still not return wrong data.
  verify-ADDRESS   the writer reads all files, and then removes this file
  rounds-ADDRESS   the writer adds a byte for each round in which no call has failed
"""

import dataclasses
import itertools
import json
import pathlib
import random
import subprocess
import sys
import threading
import time

WORK = pathlib.Path(sys.argv[1])
# A writer rests as long as its round took, within these limits, so that it cannot saturate slow machines.
PAUSE_MIN_S, PAUSE_MAX_S = 1, 10
RETRY_S = 4
SIZES = [1, 12, 75]  # in blocks: an inline file, one chunk, and several
REMOVED = 2  # the version of a created file's removal


@dataclasses.dataclass
class File:
    """Only one writer changes a file, and its versions rise."""
    name: str
    call: str
    blocks: int
    begun: int = 0
    is_removable: bool = False
    fsynced: list = dataclasses.field(default_factory=list)

    def allows(self, versions, fsynced):
        """`versions` is the result of a read, and `fsynced` has the versions that were fsynced when it began."""
        oldest = max(fsynced, default=0)
        if versions is None:
            return not fsynced or (self.is_removable and self.begun == REMOVED)
        if not all(0 < version <= self.begun for version in versions):
            return False
        if self.call == "append":
            return versions == sorted(set(versions)) and set(fsynced) <= set(versions)
        if self.call == "replace" and len(set(versions)) != 1:
            return False
        return not fsynced or (len(versions) == self.blocks and min(versions) >= oldest)


class CallFailed(Exception):
    pass


def note(path, text):
    with open(WORK / path, "a") as file:
        print(text, file=file)


class Writer(threading.Thread):
    def __init__(self, address, files):
        super().__init__()
        self.address, self.files, self.agent = address, files, None
        self.changing = [File(f"{address}-{call}-{blocks}", call, blocks)
                         for call, blocks in [("append", 1), *itertools.product(["overwrite", "replace"], SIZES)]]
        self.created = []
        files.extend(self.changing)

    def ask_agent(self, request):
        if not self.agent:
            port = str(2200 + int(self.address.split(".")[-1]))
            # Without the test's shared connection, ssh fails at once instead of waiting for a machine that boots.
            self.agent = subprocess.Popen(["ssh", "-F", WORK / "ssh_config", "-o", "ProxyCommand=false", "-p", port,
                                           "machine", "python3 /test/file_agent.py /mnt/toy/writers"],
                                          stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0)
        try:
            self.agent.stdin.write(json.dumps(request).encode() + b"\n")
            return json.loads(self.agent.stdout.readline())
        except (OSError, ValueError):
            self.agent.kill()
            self.agent.wait()
            self.agent = None
            return {"error": "the machine does not answer"}

    def call(self, *request):
        excuse = WORK / f"excused-{self.address}"
        was_excused, began = excuse.exists(), time.monotonic()
        reply = self.ask_agent(request)
        report = f"{time.strftime('%T')} {self.address} {request} after {time.monotonic() - began:.1f} s"
        if "error" in reply or time.monotonic() - began > 5:
            note("writers.log", f"{report}: {reply.get('error', 'done')}")
        if "error" not in reply:
            return reply["result"]
        if not was_excused and not excuse.exists():
            note("failures", f"FAIL: {report}: {reply['error']}")
        raise CallFailed

    def change(self, file, call):
        file.begun += 1
        self.call(call, file.name, file.begun, file.blocks)
        file.fsynced.append(file.begun)

    def verify(self, file):
        fsynced = list(file.fsynced)
        versions = self.call("read", file.name, file.call == "append")
        if not file.allows(versions, fsynced):
            note("failures", f"FAIL: {time.strftime('%T')} {self.address} reads {file.name} as {versions}, "
                 f"after an fsync of {fsynced[-3:]}; the last version is {file.begun}")

    def run_round(self, number, choices):
        file = File(f"{self.address}-{number}", "overwrite", choices.choice(SIZES), is_removable=True)
        self.files.append(file)
        self.change(file, file.call)
        self.created.append(file)
        file = choices.choice(self.changing)
        self.change(file, file.call)
        if number % 4 == 3:
            self.change(self.created.pop(choices.randrange(len(self.created))), "remove")
        self.verify(choices.choice(self.files))
        for file in choices.sample([file for file in self.files if not file.is_removable], 2):
            self.verify(file)

    def run(self):
        choices, request = random.Random(self.address), WORK / f"verify-{self.address}"
        for number in itertools.count():
            try:
                if request.exists():
                    for file in list(self.files):
                        self.verify(file)
                    request.unlink()
                began = time.monotonic()
                self.run_round(number, choices)
            except CallFailed:
                time.sleep(RETRY_S)
            else:
                note(f"rounds-{self.address}", "")
                time.sleep(min(max(time.monotonic() - began, PAUSE_MIN_S), PAUSE_MAX_S))


all_files = []
for writer in [Writer(address, all_files) for address in sys.argv[2:]]:
    writer.start()
