"""A simulated machine: a real storage node with its own address, boot id, configuration, data directory and chunk disk.

The node runs with lib/faults.c, which notes what is synced and injects disk errors. Each drive also records the periods
whose changes it has lost, from which the oracle concludes which writes must have survived."""
import os
import shutil
import signal
import subprocess
import sys
import time
import uuid
from dataclasses import dataclass, field
from pathlib import Path

from common import Failure, Period, Periods, wait_for

POWER_LOSS = Path(__file__).resolve().parent.parent / "disk/power_loss.py"
PROBE_INTERVAL_MS = 400
S3_PORT = 9000
# Runs in a new mount namespace, so that each machine has a boot id of its own.
WITH_BOOT_ID = 'mount --bind "$1" /proc/sys/kernel/random/boot_id && LD_PRELOAD=$2 exec "${@:3}"'


@dataclass(frozen=True)
class Programs:
    toystored: Path
    toystore: Path
    mount: Path
    faults_library: Path


@dataclass
class Drive:
    path: Path
    gaps: Periods = field(default_factory=Periods)  # the changes of these periods are not on the drive
    former_gaps: Periods = field(default_factory=Periods)  # those that a later image may have closed again

    def mark_synced(self) -> None:
        """Tells power_loss.py that all present contents are on the disk."""
        for file in filter(Path.is_file, self.path.rglob("*")):
            status = file.stat()
            if "/packs/" in str(file):
                with (self.path.with_name("notes") / f"{status.st_ino}-{file.name}").open("w") as note:
                    note.truncate(status.st_size)
            else:
                os.setxattr(file, "user.synced", str(status.st_size).encode())

    def copy_to(self, path: Path) -> "Drive":
        subprocess.run(["cp", "-a", self.path, path], check=True)
        return Drive(path, Periods([*self.gaps, Period(start=time.monotonic())]))

    def restore(self, image: "Drive", in_place: bool) -> None:
        """`in_place` stands for a block-level image: the file by which a node recognizes a copy keeps its inode."""
        restored = image.copy_to(self.path.with_name("restored")).path
        if in_place and (self.path / "CLUSTER").exists():
            (self.path / "CLUSTER").write_bytes((restored / "CLUSTER").read_bytes())
            (self.path / "CLUSTER").replace(restored / "CLUSTER")
        shutil.rmtree(self.path)
        restored.rename(self.path)
        self.mark_synced()
        self.former_gaps += self.gaps
        self.gaps = Periods(image.gaps)
        self.gaps.finish()


@dataclass(frozen=True)
class Image:
    machine: "Machine"
    data: Drive
    disk: Drive
    configuration: str


class Machine:
    def __init__(self, programs: Programs, home: Path, place: str, name: str, host: str, is_witness: bool) -> None:
        self.programs, self.home, self.place = programs, home, place
        self.name, self.host, self.is_witness = name, host, is_witness
        self.data, self.disk = Drive(home / "data"), Drive(home / "disk")
        self.configuration = home / "toystored.conf"
        self.log_file = home.with_suffix(".log")
        self.node_id = ""  # known once the node has answered
        self.process: subprocess.Popen[bytes] | None = None
        self.uptime = Periods()  # in which the node may have stored writes
        self.is_lost = False  # the administrator has given the machine up, and never starts it
        self.failed_drive: Drive | None = None
        self.data.path.mkdir(parents=True)
        self.disk.path.mkdir()
        (home / "notes").mkdir()
        self.environment = dict(os.environ, FAULTS_POWER="1", FAULTS_NOTES=str(home / "notes"),
                                FAULTS_DIRECTORY=f"{home}/", FAULTS_FILE=str(home / "fault"),
                                XDG_STATE_HOME=f"{home}.state")
        self.configure(data=self.data.path, name=name, host=host, partitions=16, probe_interval=PROBE_INTERVAL_MS,
                       handoff_interval=100)
        self.configure(**{"witness": "yes"} if is_witness else {"disk": self.disk.path})
        self.inject("")
        self.change_boot_id()

    def __str__(self) -> str:
        return self.home.name

    @property
    def address(self) -> str:
        return f"{self.host}:3001"

    @property
    def is_on(self) -> bool:
        return self.process is not None

    def configure(self, **options: object) -> None:
        with self.configuration.open("a") as file:
            file.writelines(f"{name.replace('_', '-')} = {value}\n" for name, value in options.items())

    def change_boot_id(self) -> None:
        (self.home / "boot_id").write_text(f"{uuid.uuid4()}\n")

    # ---- the process ----

    def start(self) -> None:
        if self.is_on:
            return
        with self.log_file.open("a") as output:
            print("---- the machine starts ----", file=output, flush=True)
            self.process = subprocess.Popen(
                ["unshare", "--mount", "bash", "-c", WITH_BOOT_ID, "boot", self.home / "boot_id",
                 self.programs.faults_library, self.programs.toystored, "--config", self.configuration],
                stdin=subprocess.DEVNULL, stdout=output, stderr=output, env=self.environment,
                start_new_session=True)  # a stalled node gets SIGHUP if its process group is orphaned
        if not self.is_lost:
            self.uptime.begin()

    def end_process(self, how: signal.Signals) -> None:
        if self.process is None:
            return
        self.process.send_signal(how)
        self.process.send_signal(signal.SIGCONT)
        try:
            self.process.wait(90)
        except subprocess.TimeoutExpired:
            raise Failure(f"{self} still runs 90 s after {how.name}") from None
        self.process = None
        self.uptime.finish()

    def stall(self) -> None:
        if self.process is None:
            return
        threads = Path(f"/proc/{self.process.pid}/task")

        def has_stopped() -> bool:
            try:
                return all(file.read_text().rpartition(") ")[2][0] in "TZ" for file in threads.glob("*/stat"))
            except OSError:  # a thread has just ended
                return False
        self.process.send_signal(signal.SIGSTOP)
        wait_for(f"the threads of {self} to stop", 60, has_stopped, 0.005)
        self.uptime.finish()

    def resume(self) -> None:
        if self.process is not None:
            self.uptime.begin()
            self.process.send_signal(signal.SIGCONT)

    def last_words(self) -> str:
        return " | ".join(self.log_file.read_text(errors="replace").splitlines()[-2:])

    # ---- accidents ----

    def cut_power(self, seed: int) -> None:
        self.end_process(signal.SIGKILL)
        subprocess.run([sys.executable, "-B", POWER_LOSS, str(seed), self.data.path, self.disk.path], check=True,
                       stdout=subprocess.DEVNULL, env=self.environment)
        self.data.mark_synced()
        self.disk.mark_synced()
        self.change_boot_id()

    def give_up(self) -> None:
        """The machine vanishes. Its drives stay as they are, so that it can return as a forgotten machine."""
        self.end_process(signal.SIGKILL)
        self.change_boot_id()
        self.is_lost = True
        self.data.gaps.append(Period())
        self.disk.gaps.append(Period())

    def take_image(self, directory: Path) -> Image:
        """Copies the whole machine at one instant, whether it is on or off."""
        directory.mkdir(parents=True)
        self.stall()
        image = Image(self, self.data.copy_to(directory / "data"), self.disk.copy_to(directory / "disk"),
                      self.configuration.read_text())
        self.resume()
        return image

    def inject(self, fault: str) -> None:
        """Sets the fault of lib/faults.c, or ends it if `fault` is empty."""
        (self.home / "next_fault").write_text(fault)
        (self.home / "next_fault").replace(self.home / "fault")

    def fail_drive(self, drive: Drive) -> None:
        self.failed_drive = drive
        drive.gaps.append(Period())
        self.inject(f"all 5 {drive.path}")

    def replace_chunk_disk(self) -> None:
        """Follows "Replace a failed disk". Files that the node still has open on the old disk keep failing."""
        old = self.home / f"failed-{uuid.uuid4().hex[:8]}"
        self.disk.path.rename(old)
        self.inject(f"all 5 {old}")
        self.disk.path.mkdir()
        (self.disk.path / "NEW").touch()
        self.disk.mark_synced()
        self.disk.gaps = Periods([Period(end=time.monotonic())])
        self.failed_drive = None
