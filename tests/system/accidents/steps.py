"""Carries out a plan. Each method of Steps is one kind of line in a plan, and its arguments are the words after it.

The lines of the tree stories are in tree_steps.py."""
import random
import signal
import time
import traceback
from pathlib import Path

from administrator import Administrator
from cluster import Answer, Cluster
from common import Failure, comes_true, log, wait_for
from machines import S3_PORT, Image, Machine, Programs
from oracle import Oracle
from plan import Plan
from tree_steps import TreeSteps
from writers import Pace, Writers, create_folders

HARMLESS = ("write", "pause", "mount", "unmount", "repair", "create")


class Steps:
    def __init__(self, programs: Programs, directory: Path, seed: int) -> None:
        self.seed, self.chance = seed, random.Random(seed)
        self.cluster = Cluster(programs, directory)
        self.writers = Writers(self.cluster.mount_point, directory / "writes.journal", seed)
        self.oracle = Oracle(self.cluster, self.writers)
        self.administrator = Administrator(self.cluster, self.writers, self.oracle, keeps_lost_files=seed % 2 == 1)
        self.images: dict[tuple[str, str], Image] = {}  # by label and place
        self.trees: TreeSteps | None = None

    def carry_out(self, plan: Plan) -> None:
        try:
            for line in plan:
                log(line)
                verb, *words = line.split()
                if verb == "#":
                    continue
                name = verb.replace("-", "_")
                if hasattr(self, name) and verb not in HARMLESS:
                    self.oracle.calm.finish()
                try:
                    getattr(self if hasattr(self, name) else self.trees, name)(*words)
                except (OSError, AssertionError) as error:  # of a call in the mount, or of an S3 request
                    raise Failure(traceback.format_exc()) from error
                self.cluster.check_processes()
        finally:
            self.administrator.end_command()
            for machine in self.cluster.machines:
                machine.end_process(signal.SIGKILL)
            if self.cluster.mount_process is not None:
                self.cluster.mount_process.kill()
            self.cluster.unmount()
            self.writers.end()

    def at(self, places: tuple[str, ...]) -> list[Machine]:
        return [self.cluster.places[place] for place in places]

    def note_absence(self) -> None:
        """Call this when a member goes away, and when one starts while another is away."""
        self.oracle.episode.may_have_forked |= self.oracle.episode.rollback_time < time.monotonic()

    # ---- the cluster and its client ----

    def create(self, shape: str, service: str = "") -> None:
        """Creates a cluster: `one` node, `three` nodes, or two data nodes and a `witness` in place c.

        With `s3`, machine a serves the buckets of the tree stories."""
        machines = [self.cluster.install(place, shape == "witness" and place == "c")
                    for place in ("a" if shape == "one" else "abc")]
        for index, machine in enumerate(machines if shape != "one" else []):
            for later in machines[index:]:
                machine.configure(seed=later.host)
            machine.configure(expect=3)
        if service == "s3":
            machines[0].configure(s3=f"{machines[0].host}:{S3_PORT}")
        for machine in machines:
            machine.start()
        wait_for("the cluster", 90, lambda: all(self.cluster.status(each).status == 0 for each in machines), 0.3)
        self.cluster.mount()
        create_folders(self.cluster.mount_point)
        self.repair()
        if service == "s3":
            self.trees = TreeSteps(self.cluster, self.seed, self.kill)

    def mount(self) -> None:
        self.cluster.mount()

    def unmount(self) -> None:
        """Afterwards no client remembers the state of the nodes."""
        self.writers.pause()
        self.cluster.unmount()

    def write(self, count: str) -> None:
        """Waits for so many fsynced writes. The writers then go on slowly."""
        if not self.try_write(count, "90"):
            raise Failure(f"the cluster does not take writes; the last attempt was {self.writers.attempts()[-1:]!r}")

    def try_write(self, count: str, seconds: str = "10") -> bool:
        """The same, where the cluster may have to refuse writes."""
        self.cluster.mount()
        since = time.monotonic()
        self.writers.set_pace(Pace.FAST)
        has_written = comes_true(int(seconds), lambda: self.writers.count_acknowledged(since) >= int(count), 0.1)
        self.writers.set_pace(Pace.SLOW)
        log(f"    {self.writers.count_acknowledged(since)} writes were acknowledged")
        return has_written

    def pause(self) -> None:
        self.writers.pause()

    # ---- processes and power ----

    def start(self, *places: str) -> None:
        for machine in self.at(places):
            machine.start()
        if len(self.cluster.running) < len(self.cluster.places):
            self.note_absence()

    def await_answer(self, *places: str) -> None:
        for machine in self.at(places):
            wait_for(f"an answer of {machine}", 60, lambda: self.cluster.status(machine).json(), 0.2)

    def idle(self, seconds: str) -> None:
        """Gives the nodes time to do harm, which no condition can announce."""
        time.sleep(int(seconds))

    def stop(self, *places: str) -> None:
        for machine in self.at(places):
            machine.end_process(signal.SIGTERM)
        self.note_absence()

    def kill(self, *places: str) -> None:
        self.oracle.calm.finish()  # a tree step may call this too
        for machine in self.at(places):
            machine.end_process(signal.SIGKILL)
        self.note_absence()

    def stall(self, place: str) -> None:
        self.cluster.places[place].stall()
        self.note_absence()

    def resume(self, place: str) -> None:
        self.cluster.places[place].resume()

    def cut_power(self, *places: str) -> None:
        for machine in self.at(places):
            machine.stall()
        for machine in self.at(places):
            machine.cut_power(self.chance.getrandbits(32))
        self.oracle.episode.struck.update(self.at(places))
        self.oracle.episode.power_cuts.append(time.monotonic())
        self.oracle.episode.last_undoing = time.monotonic()
        self.note_absence()

    # ---- drives and images ----

    def fail(self, place: str, drive: str) -> None:
        """The `data` directory or the chunk `disk` fails for good, while the process goes on."""
        machine = self.cluster.places[place]
        machine.fail_drive({"data": machine.data, "disk": machine.disk}[drive])
        self.oracle.episode.struck.add(machine)
        self.oracle.episode.has_lost_machine |= drive == "data"

    def slow_disk(self, place: str, delay_ms: str) -> None:
        """Delays each fsync of the chunk disk."""
        machine = self.cluster.places[place]
        machine.inject(f"delay {delay_ms} {machine.disk.path}")

    def image(self, label: str, *places: str) -> None:
        for place, machine in zip(places, self.at(places)):
            self.images[label, place] = machine.take_image(self.cluster.directory / "images" / label / place)

    def roll_back(self, label: str, part: str, method: str, *places: str) -> None:
        """Restores the `data` directory, the chunk `disk` or the whole `machine`, as a `copy` or `in-place`.

        The machines are off afterwards. One that has taken the place of the imaged machine is forgotten."""
        for machine in self.at(places):
            machine.end_process(signal.SIGKILL)
        for place in places:
            image = self.images[label, place]
            machine = image.machine
            if self.cluster.places[place] is not machine:
                self.cluster.places[place].give_up()
                self.cluster.places[place], machine.is_lost = machine, False
            if part in ("disk", "machine"):
                machine.disk.restore(image.disk, method == "in-place")
            if part in ("data", "machine"):
                machine.data.restore(image.data, method == "in-place")
                machine.change_boot_id()
                self.oracle.episode.rollback_time = min(self.oracle.episode.rollback_time, time.monotonic())
                self.oracle.episode.last_undoing = time.monotonic()
            if part == "machine":
                machine.configuration.write_text(image.configuration)
            self.oracle.episode.struck.add(machine)

    # ---- machines come and go ----

    def join(self, place: str, role: str) -> None:
        """Adds a `data` node or a `witness`, which also becomes a seed of the other machines."""
        others = self.cluster.members
        machine = self.cluster.install(place, role == "witness")
        for other in others:
            other.configure(seed=machine.host)
        machine.start()

    def lose(self, place: str) -> None:
        self.cluster.places[place].give_up()
        self.oracle.episode.struck.add(self.cluster.places[place])
        self.oracle.episode.has_lost_machine = True
        self.note_absence()

    def reinstall(self, place: str, *reused: str) -> None:
        """Starts an empty machine for the lost one, which may reuse its `name` and its `address`."""
        lost = self.cluster.places[place]
        name, host = lost.name if "name" in reused else "", lost.host if "address" in reused else ""
        self.cluster.install(place, lost.is_witness, name, host).start()

    def switch_on_forgotten(self, place: str) -> None:
        """Starts the machine that has last lost this place, and waits until the node has answered or given up."""
        machine = next(each for each in reversed(self.cluster.machines) if each.is_lost and each.place == place)
        machine.start()
        self.oracle.episode.returned.append(machine)
        process = machine.process
        wait_for(f"an answer of {machine}", 60,
                 lambda: process is None or process.poll() is not None or self.cluster.status(machine).json(), 0.2)

    # ---- the administrator ----

    def await_exit_status_0(self, place: str) -> None:
        """Returns at the first moment at which the manual allows stopping any one node."""
        self.oracle.note_exit_status_0(self.administrator.await_exit_status_0(self.cluster.places[place]))

    def serve_without(self, place: str) -> None:
        """The administrator must get writes going while this machine does not boot, and must not remove it."""
        since = time.monotonic()
        self.administrator.unavailable = {self.cluster.places[place]}
        self.cluster.mount()
        self.writers.set_pace(Pace.SLOW)
        self.administrator.work_until("writes", lambda _: self.writers.count_acknowledged(since) >= 5)
        self.administrator.unavailable = set()

    def failed_backup(self) -> Answer | None:
        backup = self.cluster.run(self.cluster.running[0], "backup", str(self.cluster.directory / "backup.tar"))
        return backup if backup.status != 0 else None

    def check_finds_new_loss(self) -> bool:
        """Only a check finds a new file that a power cut has torn before the end of its fsync."""
        asked = self.cluster.running[0]
        log(f"    runs toystore check, as a backup has advised: {self.cluster.run(asked, 'check')}")
        return comes_true(10, lambda: self.cluster.run(asked, "losses").status == 1)

    def repair(self) -> None:
        """The administrator follows `status` until all is well, and the oracle then judges the files and the losses."""
        for machine in self.cluster.members:
            if machine.failed_drive is None and (machine.home / "fault").read_text().startswith("delay"):
                machine.inject("")
        well = self.administrator.make_all_well()
        if self.administrator.follow_losses():
            well = self.administrator.make_all_well()
        failure = self.failed_backup() if self.oracle.episode.losses else None
        if failure and "run toystore check" in failure.errors and self.check_finds_new_loss():
            well = self.administrator.make_all_well()
            failure = self.failed_backup()
        self.cluster.mount()
        self.oracle.verify(well)
        if failure:
            raise Failure(f"all losses are acknowledged, and a backup fails with {failure}")
        self.oracle.calm.begin()
        if len(self.cluster.members) > 1:
            self.oracle.redundant.begin()
        if sum(not machine.is_witness for machine in self.cluster.members) >= 3:
            self.oracle.three_data_nodes.begin()
