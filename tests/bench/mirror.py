"""mirror.py [WORK SOURCE TARGET SHAPE DIRECTORY NAMES]: prints the rows of tests/bench/mirror for one shape, or
without arguments, the heading."""

import subprocess
import sys

from peaks import measure

MEMORY_MAX_MIB = 256
ROW = "{:9} {:10} {:>8} {:>7} {:>14} {:>13} {:>13} {:>15}"

if len(sys.argv) == 1:
    print("Pairs of figures are for the sender and the receiver, without their nodes.")
    print(ROW.format("shape", "step", "names", "s", "s per million", "CPU s", "memory MiB", "temporary MiB"))
    sys.exit()
work, source, target, shape, directory, names = sys.argv[1:]
memories = []


def report(step, seconds, *peaks):
    pairs = (" / ".join(f"{getattr(peak, field):.0f}" for peak in peaks) for field in ("cpu_s", "memory", "temporary"))
    print(ROW.format(shape, step, names, f"{seconds:.1f}", f"{seconds * 1e6 / int(names):.0f}", *pairs), flush=True)
    memories.extend(peak.memory for peak in peaks)


def run_mirror(step, *options):
    report(step, *measure(work, ["toystore", "--node", source, "mirror", directory, "--state", f"{work}/{shape}.state"],
                          ["toystore", "--node", target, "receive", directory, *options]))


def put(node, name):
    subprocess.run(["toystore", "--node", node, "put", f"{directory}/{name}", "text"], check=True)


run_mirror("first")
run_mirror("unchanged")
put(source, "new")
run_mirror("one file")
put(target, "local")
run_mirror("repair", "--discard-changes")
report("diff", *measure(work, ["toystore", "--node", source, "diff", "before", directory])[:2])
if max(memories) > MEMORY_MAX_MIB:
    sys.exit(f"a process has taken over {MEMORY_MAX_MIB} MiB")
