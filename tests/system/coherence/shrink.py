"""Shortens a failing sequence. Many failures are races, so a candidate runs several times before it has passed."""
import threading
import time
from collections.abc import Iterable, Iterator
from dataclasses import dataclass

from cluster import Cluster
from sequence import Mismatch, Sequence
from steps import Step

TRIES = (1, 4, 16)  # runs of each candidate, in successive passes
HANG_FACTOR = 50  # the time limit of a sequence, as a multiple of --patience


@dataclass
class Failure:
    steps: list[Step]  # the last one has failed
    message: str

    @property
    def symptom(self) -> str:
        return f"{self.steps[-1].kind} {self.steps[-1].way}: {self.message.partition(':')[0]}"


def run_steps(sequence: Sequence, steps: Iterable[Step], *, closes: bool = True) -> Failure | None:
    """If a call hangs, kills the cluster, which makes that call fail. A failure always closes the sequence."""
    watchdog = threading.Timer(sequence.patience_s * HANG_FACTOR, sequence.cluster.kill)
    watchdog.start()
    try:
        for step in steps:
            sequence.run(step)
    except Mismatch as mismatch:
        closes = True
        return Failure(sequence.done, f"hangs: {mismatch}" if sequence.cluster.is_killed else str(mismatch))
    finally:
        if closes:
            sequence.close()
        watchdog.cancel()
    return None


def removals(steps: list[Step]) -> Iterator[set[int]]:
    """Yields the indexes of steps to leave out: long runs, then all steps of a handle, then single steps."""
    last = len(steps) - 1
    width = last // 2
    while width > 3:
        yield from (set(range(start, min(start + width, last))) for start in range(0, last, width))
        width //= 2
    for handle in sorted({step.handle for step in steps} - {0, steps[last].handle}):
        yield {index for index, step in enumerate(steps) if step.handle == handle}
    yield from ({index} for index in reversed(range(last)))


def shrink(failure: Failure, cluster: Cluster, patience_s: float, budget_s: float) -> Failure:
    """Returns the shortest sequence with the same symptom that it finds in `budget_s`."""
    deadline = time.monotonic() + budget_s
    for tries in TRIES:
        original: list[Step] = []
        while len(original) != len(failure.steps):
            original = failure.steps
            for indexes in removals(original):
                unwanted = {id(original[index]) for index in indexes}  # equal steps can occur twice
                candidate = [step for step in failure.steps if id(step) not in unwanted]
                for _ in range(tries if len(candidate) < len(failure.steps) else 0):
                    if time.monotonic() > deadline or not cluster.is_running():
                        return failure
                    result = run_steps(Sequence(cluster, patience_s), candidate)
                    if result and result.symptom == failure.symptom:
                        failure = result
                        break
    return failure
