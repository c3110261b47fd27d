"""The processes that scale.py measures: limited in memory, with cold tables, and with counters."""

import contextlib
import glob
import json
import os
import re
import shutil
import subprocess
import sys
import threading
import time

from large_cluster import read_text, run
from register_load import Client, as_bytes

MEMORY_LIMIT = 2 << 30
POLL_S = 0.05
STALLED_S = 600


class CutOff(Exception):
    """The job has used up --seconds."""


class Failed(Exception):
    """The job has not done its work."""


def s3_address(number):
    return f"127.0.0.{number}:9000"


def write_text(path, text):
    with open(path, "w") as file:
        file.write(text)


class MemoryGroups:
    """Creates cgroups of 2 GiB below this process's own."""

    def __init__(self):
        groups = dict(line.split(":", 2)[1:] for line in read_text("/proc/self/cgroup").splitlines())
        self.limit = "memory.limit_in_bytes" if "memory" in groups else "memory.max"
        self.parent = "/sys/fs/cgroup" + ("/memory" + groups["memory"] if "memory" in groups else groups[""])
        self.made = []

    def prefix(self):
        """Returns the words that run a command in a new group."""
        group = f"{self.parent}/toystore-scale-{os.urandom(4).hex()}"
        try:
            os.mkdir(group)
            self.made.append(group)
            write_text(f"{group}/{self.limit}", str(MEMORY_LIMIT))
        except OSError as error:
            sys.exit(f"cannot limit the memory below {self.parent}: {error.strerror}. Run this as root, in a "
                     "cgroup that passes the memory controller on to its children")
        return ["sh", "-c", 'echo 0 >"$0/cgroup.procs" && exec "$@"', group]

    def remove(self):
        while self.made:
            os.rmdir(self.made.pop())


def link_tree(source, target):
    """Copies a directory. Tables never change, so they become hard links."""
    shutil.copytree(source, target, copy_function=lambda old, new: (
        os.link if old.endswith(".sst") else shutil.copy2)(old, new))


def drop_from_page_cache(pattern):
    for path in glob.glob(pattern):
        with contextlib.suppress(FileNotFoundError), open(path, "rb") as table:
            os.posix_fadvise(table.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def bytes_sent():
    return int(re.search(r"^\s*lo:\s*(\d+)", read_text("/proc/net/dev"), re.M)[1])


def process_figure(process, file, field):
    return int(re.search(rf"^{field}:\s*(\d+)", read_text(f"/proc/{process.pid}/{file}"), re.M)[1])


class Cluster:
    """Nodes n1, n2, ... in `directory`. `groups` is None for the tiny stores of --quick.
    The nodes, mounts and commands come from the build directory `programs`, and the tools from `build`."""

    def __init__(self, build, directory, groups, programs=None):
        self.build, self.directory, self.groups, self.programs = build, directory, groups, programs or build
        self.nodes, self.mounts, self.costs = {}, {}, {}
        self.done = {}  # by row: the share of the work that the job has done, if that is known
        self.deadline, self.command_cpu_s, self.command_mib, self.polled_bytes = None, 0, 0, 0
        self.rows_file = f"{directory}/rows"
        write_text(self.rows_file, 8 * "\0")
        self.ended = threading.Event()
        threading.Thread(target=self.keep_cold, daemon=True).start()

    def keep_cold(self):
        while not self.ended.wait(1):
            drop_from_page_cache(f"{self.directory}/n*/db/*.sst")

    def spawn(self, words, log, **how):
        with open(f"{self.directory}/{log}.log", "a") as file:
            return subprocess.Popen([*(self.groups.prefix() if self.groups else []), *map(str, words)],
                                    stdin=subprocess.DEVNULL, stderr=file, **{"stdout": file, **how})

    def log(self, name):
        return read_text(f"{self.directory}/{name}.log")

    def start(self, number, *options, program="fs/toystored"):
        options = ("--s3", s3_address(number), *(["--seed", "127.0.0.1"] if number > 1 else []), *options)
        self.nodes[number] = self.spawn(
            ["env", f"LD_PRELOAD={self.build}/tests/bench/libcount_rows.so", f"ROWS_FILE={self.rows_file}",
             "ASAN_OPTIONS=verify_asan_link_order=0", f"{self.programs}/{program}", "--data",
             f"{self.directory}/n{number}", "--name", f"n{number}", "--host", f"127.0.0.{number}", *options],
            f"n{number}")

    def stop(self, *numbers, crash=False):
        for number in numbers:
            self.nodes[number].kill() if crash else self.nodes[number].terminate()
        for number in numbers:
            self.nodes.pop(number).wait()

    def restart(self):
        numbers = list(self.nodes)
        self.stop(*numbers)
        for number in numbers:
            self.start(number)
        self.settle()

    def mount(self, *options):
        path = f"{self.directory}/m{len(self.mounts)}"
        os.mkdir(path)
        self.mounts[path] = self.spawn([f"{self.programs}/fs/mount.toystore", path, "-f", "--seed", "127.0.0.1",
                                        "--host", f"127.0.1.{len(self.mounts) + 1}", *options], "mount")
        self.wait_for(lambda: os.path.ismount(path))
        return path

    def close(self):
        self.ended.set()
        for path, process in self.mounts.items():
            subprocess.run(["umount", "-l", path], capture_output=True)
            process.kill()
            process.wait()
        self.stop(*self.nodes, crash=True)
        if self.groups:
            self.groups.remove()

    # ---- asking ----

    def report(self, number=1, what="status"):
        """Empty without an answer. Its bytes do not count as sent."""
        before = bytes_sent()
        try:
            client = Client(f"127.0.0.{number}")
            with client.socket, client.stream:
                result, _ = client.call("Report", what, "")
        except OSError:
            return {}
        text = as_bytes(result[1]) if result else b"{}"
        self.polled_bytes += min(bytes_sent() - before, len(text) + 1000)
        return json.loads(text)

    def wait_for(self, is_done):
        """Gives up once no node has read a row for a long time."""
        rows, advanced, pause = self.rows(), time.monotonic(), POLL_S / 10
        while not is_done():
            if self.deadline is not None and time.monotonic() > self.deadline:
                raise CutOff
            for number, node in self.nodes.items():
                if node.poll() is not None:
                    raise Failed(f"n{number} has ended with {node.returncode}: {self.log(f'n{number}')[-300:]}")
            if self.rows() != rows:
                rows, advanced = self.rows(), time.monotonic()
            if time.monotonic() - advanced > STALLED_S:
                raise Failed(f"no progress for {STALLED_S} s")
            time.sleep(pause)
            pause = min(1.05 * pause, 20 * POLL_S)

    def settle(self):
        def is_settled():
            reports = [self.report(number) for number in self.nodes]
            return all(report.get("layout_members") == len(reports) and report["live_layouts"] == 1
                       and report["partitions_unheld"] == report["partitions_uncounted"] == report["hints"] == 0
                       for report in reports) and sum(report["partitions_led"] for report in reports) == 1024
        self.wait_for(is_settled)

    def command(self, *words, output="command.out"):
        """Runs toystore, and returns the file with its output."""
        path = os.path.join(self.directory, output)
        with open(path, "wb") as file:
            process = self.spawn([f"{self.programs}/fs/cli/toystore", "--node", "127.0.0.1", *words], "command",
                                 stdout=file)

        def has_ended():
            peak = re.search(r"^VmHWM:\s*(\d+)", read_text(f"/proc/{process.pid}/status"), re.M)
            self.command_mib = max(self.command_mib, int(peak[1]) / 1024 if peak else 0)
            return os.waitid(os.P_PID, process.pid, os.WEXITED | os.WNOHANG | os.WNOWAIT)
        try:
            self.wait_for(has_ended)
        finally:
            os.kill(process.pid, 9)
            _, status, usage = os.wait4(process.pid, 0)
            process.returncode = os.waitstatus_to_exitcode(status)
            self.command_cpu_s += usage.ru_utime + usage.ru_stime
        if process.returncode != 0:
            raise Failed(f"toystore {words[0]} has ended with {process.returncode}: {self.log('command')[-300:]}")
        return path

    # ---- measuring ----

    def rows(self):
        with open(self.rows_file, "rb") as file:
            return int.from_bytes(file.read(), sys.byteorder)

    def counters(self):
        nodes = [node for node in self.nodes.values() if node.poll() is None]
        return {"s": time.monotonic(),
                "CPU, s": sum(time.clock_gettime(~node.pid << 3 | 2) for node in nodes) + self.command_cpu_s,
                "rows read": self.rows(),
                "MB read": sum(process_figure(node, "io", "read_bytes") for node in nodes) / 1e6,
                "by the loop": sum(process_figure(node, f"task/{node.pid}/io", "read_bytes") for node in nodes) / 1e6,
                "MB sent": (bytes_sent() - self.polled_bytes) / 1e6}

    @contextlib.contextmanager
    def measure(self, name, limit_s):
        """Records the cost of the block in self.costs. No node may be stopped within it."""
        run("sync", "--file-system", self.directory)
        drop_from_page_cache(f"{self.directory}/n*/db/*.sst")
        for node in self.nodes.values():
            write_text(f"/proc/{node.pid}/clear_refs", "5")  # resets VmHWM
        self.command_mib, before = 0, self.counters()
        self.deadline = limit_s and time.monotonic() + limit_s
        outcome = "failed"
        try:
            yield
            outcome, self.done[name] = "", 1
        except CutOff:
            outcome = "cut off"
            raise
        finally:
            self.deadline = None
            peaks = [process_figure(node, "status", "VmHWM") for node in self.nodes.values() if node.poll() is None]
            self.costs[name] = {**{field: max(now - before[field], 0) for field, now in self.counters().items()},
                                "node, MiB": max(peaks, default=0) / 1024, "command, MiB": self.command_mib,
                                "": outcome}
