"""The machines of a run, the client with its mount, and the command line."""
import json
import os
import subprocess
import time
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from common import Failure, Period, Periods, wait_for
from machines import PROBE_INTERVAL_MS, Machine, Programs

CLIENT_HOST = "127.0.0.200"
COMMAND_TIMEOUT_S = 120


@dataclass(frozen=True)
class Answer:
    """The result of a command."""
    status: int
    output: str
    errors: str
    period: Period

    def __str__(self) -> str:
        return f"exit status {self.status}: {' | '.join(self.errors.splitlines())}"

    def json(self) -> dict[str, Any]:
        return json.loads(self.output) if self.output else {}


class Cluster:
    """A plan names machines by their places: a, b, c and so on. A replacement takes the place of the lost machine."""

    def __init__(self, programs: Programs, directory: Path) -> None:
        self.programs, self.directory = programs, directory
        self.machines: list[Machine] = []  # also the lost ones
        self.places: dict[str, Machine] = {}
        self.mount_point = directory / "mount"
        self.mount_process: subprocess.Popen[bytes] | None = None
        self.mounted = Periods()
        self.environment = dict(os.environ, XDG_STATE_HOME=str(directory / "client.state"))
        self.mount_point.mkdir()

    @property
    def members(self) -> list[Machine]:
        """The machines that the administrator wants in the cluster."""
        return [machine for machine in self.machines if not machine.is_lost]

    @property
    def running(self) -> list[Machine]:
        return [machine for machine in self.members if machine.is_on]

    def install(self, place: str, is_witness: bool, name: str = "", host: str = "") -> Machine:
        """Prepares an empty machine, by default with a new name and address, and with the members as seeds."""
        number = len(self.machines) + 1
        machine = Machine(self.programs, self.directory / f"m{number}", place, name or f"n{number}",
                          host or f"127.0.0.{number + 1}", is_witness)
        for seed in self.members:
            machine.configure(seed=seed.host)
        self.machines.append(machine)
        self.places[place] = machine
        return machine

    def check_processes(self) -> None:
        """Only a machine that was given up, or whose data directory has failed, may end by itself."""
        for machine in self.machines:
            if machine.process is None or machine.process.poll() is None:
                continue
            status, machine.process = machine.process.returncode, None
            machine.uptime.finish()
            if status < 0 or not (machine.is_lost or machine.failed_drive is machine.data):
                raise Failure(f"{machine} has ended with status {status}: {machine.last_words()}")
        if self.mount_process is not None and self.mount_process.poll() is not None:
            raise Failure(f"the mount has ended with status {self.mount_process.returncode}")

    # ---- the command line ----

    def command_line(self, asked: Machine, *words: str) -> list[str]:
        return [str(self.programs.toystore), *([] if "--node" in words else ["--node", asked.address]), *words]

    def run(self, asked: Machine, *words: str) -> Answer:
        start = time.monotonic()
        try:
            done = subprocess.run(self.command_line(asked, *words), capture_output=True, text=True, errors="replace",
                                  stdin=subprocess.DEVNULL, env=self.environment, timeout=COMMAND_TIMEOUT_S)
        except subprocess.TimeoutExpired:
            raise Failure(f"toystore {' '.join(words)} at {asked} has not ended in {COMMAND_TIMEOUT_S} s") from None
        if done.returncode < 0:
            raise Failure(f"toystore {' '.join(words)} at {asked} has died of signal {-done.returncode}")
        return Answer(done.returncode, done.stdout, done.stderr, Period(start, time.monotonic()))

    def must(self, asked: Machine, *words: str) -> Answer:
        answer = self.run(asked, *words)
        if answer.status != 0:
            raise Failure(f"toystore {' '.join(words)} at {asked} has failed with {answer}")
        return answer

    def status(self, asked: Machine) -> Answer:
        answer = self.run(asked, "status", "--json")
        asked.node_id = answer.json().get("id", asked.node_id)
        return answer

    # ---- the client ----

    def mount(self) -> None:
        if self.mount_process is not None:
            return
        seeds = [word for machine in self.members for word in ("--seed", machine.host)]
        with (self.directory / "mount.log").open("a") as output:
            self.mount_process = subprocess.Popen(
                [self.programs.mount, self.mount_point, "-f", "--name", "client", "--host", CLIENT_HOST,
                 "--probe-interval", str(PROBE_INTERVAL_MS), "-o", "timeout=15", *seeds],
                stdin=subprocess.DEVNULL, stdout=output, stderr=output, env=self.environment)

        def is_mounted() -> bool:
            self.check_processes()
            return f" {self.mount_point} " in Path("/proc/mounts").read_text()
        wait_for("the mount", 60, is_mounted)
        self.mounted.begin()

    def unmount(self) -> None:
        if self.mount_process is None:
            return
        process, self.mount_process = self.mount_process, None
        self.mounted.finish()
        process.terminate()
        try:
            wait_for("the mount to end", 90, lambda: process.poll() is not None)
        finally:
            process.kill()
            subprocess.run(["umount", "--lazy", "--no-canonicalize", self.mount_point], stderr=subprocess.DEVNULL)
