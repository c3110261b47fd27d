"""Runs toystore mirror or another command, and measures the peak memory and temporary file of each process."""
import contextlib
import glob
import os
import re
import subprocess
import sys
import time
from dataclasses import dataclass

POLL_S = 0.02


@dataclass
class Peak:
    """All in MiB, but for the CPU time."""
    memory: float = 0
    temporary: float = 0
    cpu_s: float = 0

    def sample(self, pid, directory):
        """The rusage of a process would include its children, and this interpreter before the exec."""
        with contextlib.suppress(OSError):
            with open(f'/proc/{pid}/status', encoding='utf-8') as file:
                found = re.match(r'Name:\ttoystore\n.*^VmHWM:\s*(\d+)', file.read(), re.M | re.S)
            if not found:
                return
            self.memory = max(self.memory, int(found[1]) / 1024)
            self.cpu_s = time.clock_gettime(~pid << 3 | 2)
            for link in glob.glob(f'/proc/{pid}/fd/*'):
                if os.readlink(link).startswith(directory + '/'):
                    self.temporary = max(self.temporary, os.stat(link).st_size / 2**20)


def measure(work, command, receiver=None):
    """Runs `command`, which must succeed, with its output in WORK/output. A mirror also needs its `receiver`.
    Returns the seconds, and a Peak for each of the two."""
    directory, pid_file = os.path.realpath(f'{work}/temporary'), f'{work}/receiver.pid'
    os.makedirs(directory, exist_ok=True)
    if receiver:
        command = [*command, '--', 'sh', '-c', 'echo $$ >"$0" && exec "$@"', pid_file, *receiver]
    own, other, began = Peak(), Peak(), time.monotonic()
    with open(pid_file, 'w+', encoding='ascii') as pids, open(f'{work}/output', 'wb') as output, \
            subprocess.Popen(command, stdout=output, env={**os.environ, 'TMPDIR': directory}) as process:
        while process.poll() is None:
            own.sample(process.pid, directory)
            if pid := os.pread(pids.fileno(), 20, 0):
                other.sample(int(pid), directory)
            time.sleep(max(POLL_S, min(time.monotonic() - began, 20) / 100))
    if process.returncode != 0:
        sys.exit(f'{" ".join(command)} has ended with {process.returncode}')
    return time.monotonic() - began, own, other
