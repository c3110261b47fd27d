"""The warnings of `status`, the commands in their remedies, and the rules that make such a command safe to paste."""
import re
import shlex
from dataclasses import dataclass

from cluster import Answer, Cluster
from common import Failure
from machines import Machine

# A command is in parentheses, or follows "run" or "with" and extends to the end of its clause.
COMMAND = re.compile(r"(?:\(|\brun:? |\bwith )toystore ([^(),;]+?)(?=[(),;]|\.\s|\.?$)")


@dataclass(frozen=True)
class Advice:
    kind: str
    names: tuple[str, ...]  # of the members that the warning is about
    problem: str
    remedy: str

    def __str__(self) -> str:
        return f"{self.kind}: {self.problem}: {self.remedy}"

    def commands(self) -> list[list[str]]:
        return [shlex.split(text) for text in COMMAND.findall(self.remedy)]


def advice_of(status: Answer) -> list[Advice]:
    return [Advice(warning["id"], tuple(warning["nodes"]), warning["text"], warning["remedy"])
            for warning in status.json().get("health", {}).get("warnings", [])]


def operands(command: list[str]) -> list[str]:
    """Returns the verb and its operands."""
    return [word for before, word in zip(["", *command], command) if not word.startswith("--") and before != "--node"]


def machines_named(cluster: Cluster, advice: Advice) -> list[Machine]:
    """Returns the running machines that the warning is about."""
    return [machine for machine in cluster.machines
            if machine.is_on and (machine.name in advice.names or f" at {machine.address} " in advice.problem)]


def machines_meant(cluster: Cluster, asked: Machine, word: str) -> list[Machine]:
    """Returns the machines whose node the word can name, among those that the asked node lists."""
    listed = cluster.run(asked, "members", "--json").output
    return [machine for machine in cluster.machines if machine.node_id and machine.node_id in listed
            and (word in (machine.name, machine.host, machine.address) or machine.node_id.startswith(word))]


def only_machine_meant(cluster: Cluster, asked: Machine, word: str, advice: Advice) -> Machine | None:
    """Returns None if the asked node does not list the member at present."""
    meant = machines_meant(cluster, asked, word)
    if len(meant) > 1 and any(not machine.is_lost for machine in meant):
        raise Failure(f"{word} can mean {' or '.join(map(str, meant))} in this advice of {asked}: {advice}")
    return meant[-1] if meant else None


def check_stop(cluster: Cluster, machine: Machine, advice: Advice) -> None:
    """A node may be stopped if it does not vote, or if the others are a majority."""
    others = [other for other in cluster.running if other is not machine]
    if not machine.is_lost and machine.failed_drive is not machine.data and 2 * len(others) <= len(cluster.places):
        raise Failure(f"the quorum needs {machine}, which this advice would stop: {advice}")


def check_exit_status(cluster: Cluster, status: Answer) -> None:
    """A cluster must not call itself healthy while it says that some data has one copy."""
    has_two_data_nodes = sum(not machine.is_witness for machine in cluster.members) == 2
    for advice in advice_of(status):
        if status.status == 0 and has_two_data_nodes and "do not stop" in advice.problem + advice.remedy:
            raise Failure(f"status exits with 0 while it says: {advice}")
