#!/usr/bin/env python3
"""Checks that every way of reading a file agrees with every way of writing it, within a mount and between mounts.

    main.py --programs DIR 1 2 3 4          runs these seeds
    main.py --programs DIR --minutes 10     runs new seeds
    main.py --programs DIR --replay FILE    repeats a sequence that a failure has printed; see sequences/

It starts its own nodes and mounts on 127.0.0.2 to 127.0.0.13; run.sh gives it a network namespace for that. It needs
root, /dev/fuse, /proc, the loopback interface, umount, this folder and ../s3/s3client.py. On an emulated machine, raise
--patience and lower --sequences. The exit status is 1 after a failure."""
import argparse
import contextlib
import itertools
import multiprocessing.pool
import os
import random
import sys
import tempfile
import time
from collections import Counter
from collections.abc import Iterator
from pathlib import Path

sys.dont_write_bytecode = True
from cluster import Cluster  # noqa: E402
from generate import Generator, setup_of  # noqa: E402
from sequence import Sequence  # noqa: E402
from shrink import Failure, run_steps, shrink  # noqa: E402
from steps import Setup, format_sequence, parse_sequence  # noqa: E402

STEPS_PER_SEQUENCE = 120  # including those that are skipped


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    add = parser.add_argument
    add("seeds", metavar="SEED", type=int, nargs="*", help="run this seed; with --minutes, start from it")
    add("--programs", metavar="DIR", type=Path, required=True, help="test the programs in this (build) directory")
    add("--work", metavar="DIR", help="keep the data below this directory instead of TMPDIR")
    add("--minutes", metavar="M", type=float, help="run new seeds for this time")
    add("--sequences", metavar="N", type=int, default=40, help="run N sequences for each seed (default: 40)")
    add("--keep-going", action="store_true", help="continue after a failure, and print one sequence for each symptom")
    add("--replay", metavar="FILE", type=Path,
        help="run this sequence, or those in this directory, as often as --sequences says")
    add("--shrink", metavar="SECONDS", type=float, help="shorten a failure for this time (default: 20; 0 for --replay)")
    add("--patience", metavar="SECONDS", type=float, default=2,
        help="wait this long for what the manual promises within 0.5 s or less, and 50 times as long for a whole "
             "sequence (default: 2)")
    options = parser.parse_args()
    if not (options.seeds or options.minutes or options.replay):
        parser.error("give a seed, --minutes or --replay")
    if options.shrink is None:
        options.shrink = 0 if options.replay else 20
    return options


class Run:
    def __init__(self, options: argparse.Namespace, work: Path, launcher: multiprocessing.pool.Pool) -> None:
        self.options, self.work, self.launcher = options, work, launcher
        self.symptoms: Counter[str] = Counter()
        self.deadline = time.monotonic() + options.minutes * 60 if options.minutes else float("inf")

    def is_over(self) -> bool:
        return time.monotonic() > self.deadline or (bool(self.symptoms) and not self.options.keep_going)

    @contextlib.contextmanager
    def cluster(self, setup: Setup) -> Iterator[Cluster]:
        cluster = Cluster(setup, self.options.programs.resolve(), self.work, self.launcher)
        try:
            cluster.start()
            yield cluster
        except OSError:
            print(cluster.logs())
            raise
        finally:
            cluster.stop()

    def report(self, origin: str, cluster: Cluster, failure: Failure) -> None:
        self.symptoms[failure.symptom] += 1
        if self.symptoms[failure.symptom] > 1:
            return
        print(f"FAIL: {origin}, step {len(failure.steps)}: {failure.symptom}")
        failure = shrink(failure, cluster, self.options.patience, self.options.shrink)
        if not cluster.is_running():
            print(f"a node or mount has ended\n{cluster.logs()}")
        print("# To repeat the failure, give these lines to --replay.")
        print(format_sequence(cluster.setup, failure.steps) + "# " + failure.message.replace("\n", "\n# ") + "\n")

    def run_seed(self, seed: int) -> None:
        """The sequences keep their files open until the end, so that they share one wait for the grace period."""
        waiting: dict[str, Generator] = {}
        with self.cluster(setup_of(seed)) as cluster:
            began = time.monotonic()
            for index in range(self.options.sequences):
                if self.is_over() or not cluster.is_running():
                    break
                origin = f"seed {seed}, sequence {index + 1}"
                generator = Generator(random.Random(f"{seed}.{index}"), Sequence(cluster, self.options.patience))
                steps = itertools.islice(generator.steps(), STEPS_PER_SEQUENCE)
                if failure := run_steps(generator.sequence, itertools.chain(steps, generator.last_changes()),
                                        closes=False):
                    self.report(origin, cluster, failure)
                else:
                    waiting[origin] = generator
            for origin, generator in waiting.items():
                late_uses = generator.late_uses() if cluster.is_running() else iter(())
                if failure := run_steps(generator.sequence, late_uses):
                    self.report(origin, cluster, failure)
            count = sum(len(generator.sequence.done) for generator in waiting.values())
            print(f"seed {seed}: {count} steps in {time.monotonic() - began:.1f} s; {cluster.setup}")

    def run_seeds(self) -> None:
        given = self.options.seeds
        for seed in itertools.count(given[0] if given else int(time.time()) * 1000) if self.options.minutes else given:
            if self.is_over():
                break
            self.run_seed(seed)

    def replay(self, path: Path) -> None:
        setup, steps = parse_sequence(path.read_text(encoding="utf-8"))
        earlier = self.symptoms.total()
        with self.cluster(setup) as cluster:
            for index in range(self.options.sequences):
                if failure := run_steps(Sequence(cluster, self.options.patience), steps):
                    self.report(f"run {index + 1}", cluster, failure)
                if not cluster.is_running():
                    break
        print(f"{path.name}: {self.symptoms.total() - earlier} of {self.options.sequences} runs failed")


def main() -> int:
    options = parse_arguments()
    sys.stdout = open(sys.stdout.fileno(), "w", buffering=1, encoding="utf-8", closefd=False)
    os.umask(0o022)
    with multiprocessing.Pool(1) as launcher, tempfile.TemporaryDirectory(dir=options.work) as work:
        run = Run(options, Path(work), launcher)
        if options.replay:
            for path in sorted(options.replay.iterdir()) if options.replay.is_dir() else [options.replay]:
                run.replay(path)
        else:
            run.run_seeds()
    for symptom, count in run.symptoms.most_common():
        print(f"failed {count} times: {symptom}")
    return 1 if run.symptoms else 0


if __name__ == "__main__":
    sys.exit(main())
