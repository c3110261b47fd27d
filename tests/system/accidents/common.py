"""Failures, the log and periods of time, for all modules of the test."""
import math
import time
from collections.abc import Callable
from typing import NamedTuple

STARTED = time.monotonic()


class Failure(Exception):
    """The product has broken a rule, or the test cannot go on."""


class Period(NamedTuple):
    """A period on the monotonic clock, which all processes share."""
    start: float = -math.inf
    end: float = math.inf

    def overlaps(self, other: "Period") -> bool:
        return self.start <= other.end and other.start <= self.end

    def contains(self, other: "Period") -> bool:
        return self.start <= other.start and other.end <= self.end


class Periods(list[Period]):
    """The periods in which a condition has held. The last one is open while the condition holds."""

    def begin(self) -> None:
        if not self or self[-1].end != math.inf:
            self.append(Period(start=time.monotonic()))

    def finish(self) -> None:
        if self and self[-1].end == math.inf:
            self[-1] = Period(self[-1].start, time.monotonic())

    def overlap(self, period: Period) -> bool:
        return any(own.overlaps(period) for own in self)

    def contain(self, period: Period) -> bool:
        return any(own.contains(period) for own in self)


def log(text: str) -> None:
    print(f"{time.strftime('%H:%M:%S', time.gmtime())} {time.monotonic() - STARTED:6.1f}  {text}", flush=True)


def comes_true(seconds: float, condition: Callable[[], object], pause_s: float = 0.05) -> bool:
    deadline = time.monotonic() + seconds
    while not condition():
        if time.monotonic() > deadline:
            return False
        time.sleep(pause_s)
    return True


def wait_for(what: str, seconds: float, condition: Callable[[], object], pause_s: float = 0.05) -> None:
    if not comes_true(seconds, condition, pause_s):
        raise Failure(f"waited {seconds} s in vain for {what}")
