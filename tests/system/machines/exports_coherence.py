"""exports_coherence.py PROTOCOL EXPORTED NATIVE SEQUENCES: the close-to-open cases of the coherence test.

EXPORTED and NATIVE are the same directory, through an export and in a toystore mount. The sequences are those of
../coherence, without the steps that keep a file open, and without the calls that the protocol lacks."""
import dataclasses
import itertools
import os
import random
import sys
import tempfile

import calls
import observations
from generate import MODES, Generator
from sequence import Mismatch, Sequence
from steps import Step

STEPS_PER_SEQUENCE = 60
PATIENCE_S = 60
SMB_TICK_NS = 100
MISSING_WAYS = {"nfs3": {"fallocate", "punch", "zero"}, "nfs4": {"zero"}, "smb": {"chmod", "fallocate", "zero"}}
# Without an oplock, the SMB client of Linux 6.1 overfills the pipe of these reads, with a kernel warning, and hangs.
BROKEN_READS = {"smb": {"sendfile", "splice"}}


class Mounts:
    """Replaces the coherence test's cluster. Mount "a" is the export."""

    def __init__(self, protocol, exported, native, directory):
        self.missing, self.broken_reads = MISSING_WAYS[protocol], BROKEN_READS.get(protocol, ())
        self.tops, self.directory, self.sequences = {"a": exported, "b": native}, directory, 0

    def path(self, mount, key):
        return f"{self.tops[mount]}/{key}"


class ExportedSequence(Sequence):
    def check_stat(self, file, mount, got):
        """The server has another clock, so the mtime is compared with that of the native mount."""
        def compare(version):
            has_modes = "chmod" not in self.cluster.missing
            return (observations.compare_size(got.st_size, version)
                    or (observations.compare_permissions(got, version) if has_modes else ""))

        self.check(file, mount, compare)
        if not file.history.unpublished():
            native_ns = os.stat(self.path("b", file.name)).st_mtime_ns
            if abs(got.st_mtime_ns - native_ns) >= SMB_TICK_NS:
                raise Mismatch(f"wrong mtime: {got.st_mtime_ns} instead of {native_ns}")


class CloseToOpen(Generator):
    def __init__(self, rng, sequence):
        super().__init__(rng, sequence)
        missing = sequence.cluster.missing
        self.mounts, self.mobility = ("a", "b"), 0.6
        self.writes = self.some([way for way in (*calls.WRITES, "truncate") if way not in missing])
        self.reads = [way for way in self.reads if way not in sequence.cluster.broken_reads] or ["read"]
        self.attributes = [way for way in ("chmod", "utimes", "truncate") if way not in missing]
        actions = {self.write_once: 4, self.read_once: 6, self.look_up: 2, self.set_attribute: 1, self.replace: 1,
                   self.remove: 0.5, self.copy: 0.5}
        self.actions, self.weights = list(actions), list(actions.values())

    def steps(self):
        while True:
            name = self.rng.choice(self.names)
            if self.chance(self.mobility):
                self.mount = self.rng.choice(self.mounts)
            action = self.rng.choices(self.actions, self.weights)[0] if name in self.sequence.files else self.write_once
            yield from (step for step in action(name) if step.way != "xattr")
            for changed in list(self.sequence.files):
                yield from self.publish(changed)

    def open(self, name, way):
        """Linux's NFS client refuses O_APPEND with O_DIRECT."""
        step = super().open(name, way)
        return dataclasses.replace(step, way=step.way.replace("append,direct", "append"))

    def publish(self, name):
        """A close does not wait for the publication of attributes, or of a file that it leaves empty."""
        for change in self.sequence.files[name].history.unpublished()[-1:]:
            number = next(self.numbers)
            yield from (Step("open", number, mount=change.mount, name=name, way="rw"), Step("fsync", number),
                        Step("close", number))

    def attribute_step(self, number, name):
        way = self.rng.choice(self.attributes)
        value = {"chmod": self.rng.choice(MODES), "utimes": self.rng.randrange(10**9, 2 * 10**9) * 10**9,
                 "truncate": self.size()}[way]
        if number:
            return Step("set", number, way=way, value=value)
        return Step("set", mount=self.mount, name=name, way=way, value=value)

    def remove(self, name):
        yield Step("remove", mount=self.mount, name=name)


def main(protocol, exported, native, count):
    os.umask(0o022)
    failures = steps = 0
    with tempfile.TemporaryDirectory(dir="/dev/shm") as directory:
        mounts = Mounts(protocol, exported, native, directory)
        for seed in (f"{os.path.basename(native)}.{index}" for index in range(int(count))):
            sequence = ExportedSequence(mounts, PATIENCE_S)
            try:
                for step in itertools.islice(CloseToOpen(random.Random(seed), sequence).steps(), STEPS_PER_SEQUENCE):
                    sequence.run(step)
            except Mismatch as mismatch:
                failures += 1
                print(f"sequence {seed}, in which mount a is the export:", *sequence.done, f"# {mismatch}", sep="\n")
            steps += len(sequence.done)
            sequence.close()
    print(f"{steps} steps, {failures} failed sequences")
    return failures > 0


sys.exit(main(*sys.argv[1:]))
