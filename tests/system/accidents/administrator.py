"""An administrator who asks each running node for its `status` in turn, and does what the remedies say.

The administrator knows which machines are off, lost or broken, but changes nothing that `status` has not suggested. A
warning that REMEDIES lacks, an unsafe command, and advice that does not lead to a healthy cluster are failures."""
import re
import shlex
import signal
import subprocess
import time
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

from advice import Advice, advice_of, check_exit_status, check_stop, machines_named, only_machine_meant, operands
from cluster import Answer, Cluster
from common import Failure, Period, log
from machines import PROBE_INTERVAL_MS, Machine
from oracle import Oracle
from writers import Writers

# After all nodes have restarted, a forced removal waits for 300 probes, because a mount may return and publish a chunk.
PATIENCE_S = 120 + 300 * PROBE_INTERVAL_MS // 1000  # for the cluster to become well
WRITING_S = 8  # the writers go on for so long after the administrator has begun
STEADY_S = 3  # a command is run once it has been suggested for so long, and no machine has started meanwhile
ATTEMPTS = 3  # of a suggested command that fails
LASTING = ("disk_outdated", "bad_sectors")  # these advisory warnings end only after a day


@dataclass(frozen=True)
class RunningCommand:
    text: str
    process: subprocess.Popen[bytes]


class Administrator:
    def __init__(self, cluster: Cluster, writers: Writers, oracle: Oracle, keeps_lost_files: bool) -> None:
        self.cluster, self.writers, self.oracle = cluster, writers, oracle
        self.keeps_lost_files = keeps_lost_files  # where a remedy offers both, acknowledges rather than deletes
        self.unavailable: set[Machine] = set()  # these do not boot at present, but will return
        self.command: RunningCommand | None = None
        self.command_log = cluster.directory / "command.log"
        self.failed_commands: Counter[str] = Counter()
        self.suggested_since: dict[str, float] = {}
        self.logged: set[str] = set()
        self.postponed = set(LASTING)  # advisory warnings about which nothing more can be done
        self.turn = 0

    # ---- reading the status ----

    def begin_task(self) -> None:
        self.failed_commands.clear()
        self.suggested_since.clear()
        self.logged.clear()
        self.postponed = set(LASTING)

    def await_exit_status_0(self, asked: Machine) -> Period:
        """Polls as a script would, and returns the time of the first `status` that succeeds."""
        deadline = time.monotonic() + PATIENCE_S
        self.begin_task()
        while True:
            self.collect_command()
            status = self.cluster.status(asked)
            self.read(asked, status)
            if status.status == 0:
                self.end_command()
                return status.period
            if time.monotonic() > deadline:
                raise Failure(f"after {PATIENCE_S} s, {asked} still answers with {status}")
            for advice in advice_of(status):
                self.follow(asked, advice)
            time.sleep(0.03)

    def work_until(self, goal: str, is_reached: Callable[[Answer], bool]) -> Answer:
        deadline = time.monotonic() + PATIENCE_S
        self.begin_task()
        while True:
            self.cluster.check_processes()
            self.collect_command()
            if not self.cluster.running:
                self.start_machines()
            self.turn += 1
            asked = self.cluster.running[self.turn % len(self.cluster.running)]
            status = self.cluster.status(asked)
            self.read(asked, status)
            if is_reached(status) and self.command is None:
                return status
            if time.monotonic() > deadline:
                raise Failure(f"after {PATIENCE_S} s, the advice has not led to {goal}; {asked} answers with {status}")
            for advice in advice_of(status):
                self.follow(asked, advice)
            time.sleep(0.1 if status.status == 0 else 0.4)

    def make_all_well(self) -> Period:
        """Returns the time of the last `status`, once all members in a row have said that all is well.

        A forgotten machine that has returned must end by itself, or `status` must say to stop it."""
        start, in_a_row = time.monotonic(), 0

        def is_well_everywhere(status: Answer) -> bool:
            nonlocal in_a_row
            is_idle = (status.status == 0 or time.monotonic() > start + WRITING_S) and self.writers.hold()
            is_well = status.status == 0 and all(advice.kind in self.postponed for advice in advice_of(status))
            if is_well:
                self.start_machines()  # one that has never joined is not missed
            has_intruder = any(machine.is_on for machine in self.oracle.episode.returned)
            in_a_row = in_a_row + 1 if is_idle and is_well and not has_intruder else 0
            return in_a_row >= len(self.cluster.members)
        return self.work_until("a cluster in which all is well", is_well_everywhere).period

    def read(self, asked: Machine, status: Answer) -> None:
        for advice in advice_of(status):
            if (gist := re.sub(r"\b\d+\b", "", str(advice))) not in self.logged:
                self.logged.add(gist)
                log(f"    {asked} says {advice}")
        check_exit_status(self.cluster, status)

    def follow(self, asked: Machine, advice: Advice) -> None:
        for kinds, words, action in REMEDIES:
            if advice.kind in kinds.split() and re.search(words, advice.remedy):
                return action(self, asked, advice)
        raise Failure(f"the administrator does not understand this advice of {asked}: {advice}")

    # ---- commands ----

    def is_steady(self, suggestion: str) -> bool:
        """Waits longer before accepting a loss, so that a milder remedy comes first."""
        since = self.suggested_since.setdefault(suggestion, time.monotonic())
        return time.monotonic() > since + STEADY_S * (2 if "--accept-loss" in suggestion else 1)

    def paste(self, asked: Machine, command: list[str]) -> None:
        """Runs the command in the background, because it may wait for the remedy of another warning."""
        text = " ".join(["toystore", *command])
        if self.command is not None:
            return
        log(f"    runs at {asked}: {text}")
        with self.command_log.open("w") as output:
            self.command = RunningCommand(text, subprocess.Popen(
                self.cluster.command_line(asked, *command), stdin=subprocess.DEVNULL, stdout=output, stderr=output,
                env=self.cluster.environment))

    def collect_command(self) -> None:
        if self.command is None or self.command.process.poll() is None:
            return
        text, status, self.command = self.command.text, self.command.process.returncode, None
        result = f"{text} exits with {status}: {' | '.join(self.command_log.read_text().splitlines()[-4:])}"
        log(f"    {result}")
        self.suggested_since.clear()
        self.failed_commands[text] += status != 0
        if status < 0 or self.failed_commands[text] >= ATTEMPTS:
            raise Failure(f"a suggested command keeps failing: {result}")

    def end_command(self) -> None:
        if self.command is not None:
            self.command.process.kill()
            self.command.process.wait()
            self.command = None

    # ---- remedies ----

    def wait(self, asked: Machine, advice: Advice) -> None:
        """The warning ends by itself, or with the remedy of another one."""

    def run_command(self, asked: Machine, advice: Advice) -> None:
        command = next(iter(advice.commands()), None)
        if not command or "--force" in command:
            raise Failure(f"the administrator finds no harmless command in this advice of {asked}: {advice}")
        if self.is_steady(" ".join(operands(command))):
            self.paste(asked, command)

    def start_machines(self) -> None:
        for machine in self.cluster.members:
            if machine.failed_drive is machine.data and not machine.is_on:
                machine.give_up()
            elif not machine.is_on and machine not in self.unavailable:
                log(f"    starts {machine}")
                machine.start()
                self.suggested_since.clear()

    def replacement_for(self, lost: Machine) -> Machine:
        """Returns the machine in the place of the lost one, and installs it if need be."""
        if self.cluster.places[lost.place] is lost:
            machine = self.cluster.install(lost.place, lost.is_witness)
            log(f"    installs {machine} for {lost}")
            machine.start()
        return self.cluster.places[lost.place]

    def start_or_replace(self, asked: Machine, advice: Advice) -> None:
        """The advice offers a forced removal for a member that is lost for good, so no other member is removed.

        `status` and `disks` only show more."""
        self.start_machines()
        for command in advice.commands():
            verb, *members = operands(command)
            if verb in ("status", "disks") or self.command is not None or not self.is_steady(" ".join(command[2:])):
                continue
            if verb not in ("replace", "remove"):
                self.paste(asked, command)
            elif old := only_machine_meant(self.cluster, asked, members[0], advice):
                self.remove_if_lost(asked, advice, command, old)

    def remove_if_lost(self, asked: Machine, advice: Advice, command: list[str], old: Machine) -> None:
        """Advice that begins with a restart only offers the newest node. Other advice claims to know the successor."""
        verb, *members = operands(command)
        is_offer = verb == "replace" and (members[1] == "NEW" or advice.remedy.startswith("start it again"))
        if not old.is_lost:
            if old.is_on and verb == "replace" and not is_offer:
                raise Failure(f"{old} is running, and this advice of {asked} would force it out: {advice}")
            return
        new = self.replacement_for(old)
        if verb == "replace" and not is_offer:
            if only_machine_meant(self.cluster, asked, members[1], advice) not in (new, None):
                raise Failure(f"{new} has taken the place of {old}, but {asked} suggests: {advice}")
        if new.node_id:
            self.paste(asked, [new.node_id if is_offer and word == members[1] else word for word in command])

    def replace_failed_drive(self, asked: Machine, advice: Advice) -> None:
        """A node without a working data directory keeps running until `status` says to stop it."""
        for machine in machines_named(self.cluster, advice):
            if machine.failed_drive is machine.disk:
                log(f"    replaces the chunk disk of {machine}")
                machine.replace_chunk_disk()
            elif machine.failed_drive is machine.data and "replace" in advice.remedy:
                machine.is_lost = True
                self.start_or_replace(asked, advice)

    def restart_node(self, asked: Machine, advice: Advice) -> None:
        for machine in machines_named(self.cluster, advice):
            if machine.failed_drive is None and self.is_steady(f"restart {machine}"):
                check_stop(self.cluster, machine, advice)
                machine.end_process(signal.SIGTERM)
                self.start_machines()

    def stop_node(self, asked: Machine, advice: Advice) -> None:
        named = machines_named(self.cluster, advice)
        for machine in [machine for machine in named if machine.is_lost] or named:
            if self.is_steady(f"stop {machine}"):
                check_stop(self.cluster, machine, advice)
                log(f"    stops {machine}")
                machine.give_up()

    def remount(self, asked: Machine, advice: Advice) -> None:
        if self.writers.hold() and self.is_steady("remount"):
            self.cluster.unmount()

    def remove_file(self, asked: Machine, advice: Advice) -> None:
        """Deletes what a node has kept for an administrator, who has no newer data directory to put back."""
        command = shlex.split(re.findall(r"\((rm .*)\)", advice.remedy)[0])
        if not any(Path(command[-1]).parent == machine.data.path for machine in machines_named(self.cluster, advice)):
            raise Failure(f"this advice of {asked} deletes a file outside the node's data directory: {advice}")
        if self.cluster.running == self.cluster.members and Path(command[-1]).exists() and self.is_steady(command[-1]):
            log(f"    runs {' '.join(command)}")
            subprocess.run(command, check=True)

    def acknowledge_losses(self, asked: Machine, advice: Advice) -> None:
        listing = self.cluster.run(asked, "losses", "--json").json()
        if not listing.get("losses"):
            return
        for loss in listing["losses"]:
            if loss not in self.oracle.episode.losses:
                log(f"    acknowledges the loss {loss['cause']} of {loss['paths']}: {loss['reason']}")
                self.oracle.episode.losses.append(loss)
        self.cluster.run(asked, "losses", "--acknowledge", str(listing["last"]))

    def delete_lost_files(self, asked: Machine, advice: Advice) -> None:
        """There is no backup. The oracle later finds the files missing, and judges that.

        A file without a name cannot be deleted until `repair` puts it into lost+found, which takes 10 minutes."""
        if self.keeps_lost_files and advice.kind == "check_findings":
            self.postponed.add(advice.kind)
        if self.keeps_lost_files and "acknowledge" in advice.remedy:
            return self.acknowledge_losses(asked, advice)
        is_complete = all(machine.is_on and not machine.failed_drive for machine in self.cluster.members)
        if advice.kind in self.postponed or not (is_complete and self.writers.hold() and self.is_steady("delete")):
            return
        report = self.cluster.run(asked, "check", "--json").json()
        damaged = [finding for finding in report.get("findings", []) if finding["kind"] in ("lost", "unavailable")]
        paths = [each["path"] for each in damaged if each["live"] and not each["path"].startswith(".toystore/")]
        for path in paths:
            log(f"    deletes {path}: {self.cluster.run(asked, 'rm', path)}")
            self.oracle.note_deletion(path)
        if damaged and not paths:
            self.postponed.add("check_findings")  # until the snapshots expire
        self.suggested_since.pop("delete")

    def follow_losses(self) -> bool:
        """Runs the commands that the acknowledged losses advise. Returns False if there are none."""
        reasons = " ".join(loss["reason"] for loss in self.oracle.episode.losses)
        verbs = sorted(set(re.findall(r"run toystore (check|repair)", reasons)))
        for verb in verbs:
            log(f"    runs toystore {verb}, as a loss has advised: {self.cluster.run(self.cluster.running[0], verb)}")
        return bool(verbs)

    def repair_once(self, asked: Machine, advice: Advice) -> None:
        """Runs once, because `repair` spares the chunks and nameless files of a mount for 10 minutes."""
        if advice.kind not in self.postponed and self.command is None:
            self.paste(asked, ["repair"])
            self.postponed.add(advice.kind)


# The kinds of warnings, the words that the remedy must have, and the action. The first row that matches applies.
REMEDIES: list[tuple[str, str, Callable[[Administrator, Machine, Advice], None]]] = [
    ("catching_up rebalance fetching_chunks hints_pending leases_expiring still_fetching member_not_ready single_copy "
     "conversion_running",
     "ends by itself|this ends once|resolve (any other|that|the disk's) warning", Administrator.wait),
    ("check_findings space_leaked", "^once all nodes run", Administrator.wait),
    ("merge_unfinished data_lost member_absent", "^this ends by itself", Administrator.wait),
    ("disk_changed disk_outdated bad_sectors copies_mending names_mending client_unknown machine_slow change_waiting",
     "", Administrator.wait),
    ("member_absent recovery_waits member_waited_for single_copy chunks_missing losses_unknown jobs_unknown "
     "clock_unknown buckets_unknown data_lost snapshots_overdue history_unconfirmed store_damaged",
     r"\bstart\b|\breplace\b", Administrator.start_or_replace),
    ("member_unknown member_absent member_waited_for recovery_waits", "check .*network|resolve th",
     Administrator.start_or_replace),
    ("member_unknown losses_unknown jobs_unknown clock_unknown buckets_unknown", "^try again", Administrator.wait),
    ("snapshots_overdue chunks_no_space", "^this ends by itself|^read the logs|^check |^reduce |^mount or",
     Administrator.wait),  # a disk or a silent node has a warning of its own
    ("few_members one_data_node", "add a (data )?node|^this ends", Administrator.wait),  # the replacement is joining
    ("disk_failing disk_absent disk_failed disk_unmeasured chunks_no_space", "replace|repair it|reconnect|add a disk",
     Administrator.replace_failed_drive),
    ("store_damaged", "restart the node", Administrator.restart_node),
    ("member_outside", "keep it running", Administrator.wait),
    ("member_refused member_outside abandoned_history", r"\bstop\b|switch it off", Administrator.stop_node),
    ("abandoned_history", "unmount", Administrator.remount),
    ("unknown_chunks kept_aside", r"\(rm .*\)", Administrator.remove_file),
    ("data_lost", "toystore losses", Administrator.acknowledge_losses),
    ("copies_damaged check_findings", "delete|toystore check", Administrator.delete_lost_files),
    ("space_leaked check_findings", "^toystore repair", Administrator.repair_once),
    ("snapshot_gaps tolerance_reduced check_findings backup_failing", "toystore ", Administrator.run_command),
]
