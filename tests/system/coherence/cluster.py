"""Starts and stops the nodes and mounts of one setup, and reaches them through the command line, HTTP and S3."""
import contextlib
import http.client
import json
import multiprocessing.pool
import os
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from pathlib import Path

from steps import MOUNTS, Setup

sys.path.append(str(Path(__file__).resolve().parent.parent / "s3"))
from s3client import Client  # noqa: E402

BUCKET = "coherence"
TIMEOUT_S = 300  # generous, for an emulated machine
RECLAMATION_S = 8  # 5 s of grace, and the time in which the collector finds and frees the data
LOG_LINES = 15


class RequestError(Exception):
    """A command, or an HTTP or S3 request, has failed."""


class Cluster:
    """`launcher` runs all commands. A fork of this process would publish its open files, by closing their copies."""

    def __init__(self, setup: Setup, programs: Path, work: Path, launcher: multiprocessing.pool.Pool) -> None:
        self.setup, self.launcher = setup, launcher
        self.search_path = os.pathsep.join(str(programs / folder) for folder in ("", "node", "fs", "fs/cli"))
        self.directory = Path(tempfile.mkdtemp(prefix="cluster.", dir=work))
        self.environment = {**os.environ, "XDG_STATE_HOME": str(self.directory / "state")}
        self.hosts = [f"127.0.0.{2 + index}" for index in range(setup.nodes)]
        self.processes: list[subprocess.Popen[bytes]] = []
        self.s3_key: list[str] = []
        self.is_killed = False
        self.sequences = self.snapshots = self.requests = 0

    def program(self, name: str) -> str:
        return shutil.which(name, path=self.search_path) or sys.exit(f"{name} is in none of {self.search_path}")

    def spawn(self, name: str, program: str, *arguments: str) -> None:
        with open(self.directory / f"{name}.log", "wb") as log:
            self.processes.append(subprocess.Popen([self.program(program), *arguments, "--name", name], stdout=log,
                                                   stderr=log, stdin=subprocess.DEVNULL, env=self.environment))

    def wait_for(self, what: str, condition: Callable[[], bool]) -> None:
        deadline = time.monotonic() + TIMEOUT_S
        while not condition():
            if time.monotonic() > deadline or not self.is_running():
                sys.exit(f"{self.logs()}FAIL: {what} did not start")
            time.sleep(0.02)

    def has_layout(self, host: str, members: int) -> bool:
        output = self.run(host, ["status", "--json"]).stdout
        wanted = {"layout_members": members, "live_layouts": 1, "partitions_unheld": 0}
        found: dict[str, object] = {}
        json.loads(output or "{}", object_hook=lambda fields: found.update(fields))
        return all(found.get(name) == value for name, value in wanted.items())

    def start(self) -> None:
        for index, host in enumerate(self.hosts):
            self.spawn(f"n{index + 1}", "toystored", "--data", str(self.directory / f"d{index + 1}"), "--host", host,
                       "--http", f"{host}:8080", "--s3", f"{host}:9000", "--handoff-interval", "200",
                       *(["--seed", self.hosts[0]] if index else ["--partitions", "16"]))
            if not index:
                self.wait_for("the first node", lambda: self.has_layout(host, 1))
        self.wait_for("the cluster", lambda: all(self.has_layout(host, len(self.hosts)) for host in self.hosts))
        for index, mount in enumerate(MOUNTS):
            (self.directory / mount).mkdir()
            options = ["-o", self.setup.options] if self.setup.options and mount != MOUNTS[-1] else []
            self.spawn(mount, "mount.toystore", str(self.directory / mount), "-f", "--host", f"127.0.0.{11 + index}",
                       "--seed", self.hosts[index % len(self.hosts)], *options)
        self.wait_for("a mount", lambda: all(os.path.ismount(self.directory / mount) for mount in MOUNTS))
        if not self.setup.snapshots:
            self.command("config", "history", "off")
        self.s3_key = [line.partition("=")[2] for line in self.command("key", "add", "test").decode().split()]
        # Made by the mount without options, so that a delegation covers the directory of one sequence.
        os.mkdir(self.path(MOUNTS[-1], ""))

    def is_running(self) -> bool:
        return all(process.poll() is None for process in self.processes)

    def kill(self) -> None:
        self.is_killed = True
        for process in reversed(self.processes):
            process.kill()

    def stop(self) -> None:
        self.kill()
        for process in self.processes:
            process.wait()
        for mount in MOUNTS:
            subprocess.run(["umount", "-l", self.directory / mount], stderr=subprocess.DEVNULL, check=False)
        shutil.rmtree(self.directory, ignore_errors=True)

    def logs(self) -> str:
        lines = []
        for log in sorted(self.directory.glob("*.log")):
            lines += [f"--- {log.name} (end)", *log.read_text(errors="replace").splitlines()[-LOG_LINES:]]
        return "".join(f"{line}\n" for line in lines)

    def path(self, mount: str, key: str) -> str:
        return f"{self.directory}/{mount}/{BUCKET}/{key}"

    def next_host(self) -> str:
        self.requests += 1
        return self.hosts[self.requests % len(self.hosts)]

    def run(self, host: str, arguments: list[str], data: bytes = b"") -> "subprocess.CompletedProcess[bytes]":
        command = [self.program("toystore"), "--node", f"{host}:3001", *arguments]
        return self.launcher.apply(subprocess.run, [command], {
            "input": data, "capture_output": True, "env": self.environment, "timeout": TIMEOUT_S})

    def command(self, *arguments: str, data: bytes = b"") -> bytes:
        result = self.run(self.next_host(), list(arguments), data)
        if result.returncode:
            raise RequestError(f"toystore {arguments[0]} exits with {result.returncode}: {result.stderr.decode()}")
        return result.stdout

    def request(self, way: str, method: str, key: str, headers: dict[str, str], data: bytes = b"") -> bytes:
        address = f"{self.next_host()}:{9000 if way == 's3' else 8080}"
        client = Client(address, *self.s3_key, anonymous=way != "s3", timeout=TIMEOUT_S)
        try:
            with contextlib.closing(client):
                response = client.request(method, f"/{BUCKET}/{key}", headers=headers, body=data)
        except http.client.HTTPException as error:
            raise RequestError(f"{method} breaks off: {error!r}") from error
        if response.status == http.HTTPStatus.REQUESTED_RANGE_NOT_SATISFIABLE:
            return b""
        if response.status >= 300:
            raise RequestError(f"{method} returns {response.status}: {response.body[:300]!r}")
        return bytes(response.body)

    def upload(self, way: str, key: str, data: bytes) -> None:
        if way == "put":
            self.command("put", f"{BUCKET}/{key}", data=data)
        else:
            self.request(way, "PUT", key, {}, data)

    def remove(self, way: str, key: str) -> None:
        if way == "rm":
            self.command("rm", f"{BUCKET}/{key}")
        else:
            self.request(way, "DELETE", key, {})

    def await_reclamation(self, since_ns: int) -> None:
        """Snapshots may keep the chunks, so there is no condition to wait for."""
        time.sleep(max(0.0, RECLAMATION_S - (time.time_ns() - since_ns) / 1e9))

    def download(self, way: str, key: str, offset: int = 0, length: int = 0) -> bytes:
        """Without a length, returns all from the offset on."""
        last = offset + length - 1 if length else ""
        if way == "get":
            return self.command("get", f"{BUCKET}/{key}")[offset:][:length or None]
        return self.request(way, "GET", key, {"range": f"bytes={offset}-{last}"} if offset or length else {})

    def take_snapshot(self) -> None:
        """Keeps only the newest one, because the number of named snapshots is limited."""
        self.snapshots += 1
        self.command("snapshot", f"s{self.snapshots}")
        if self.snapshots > 1:
            self.command("snapshot", "--release", f"s{self.snapshots - 1}")
