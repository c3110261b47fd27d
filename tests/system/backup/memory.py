"""memory.py NODE: see memory.sh. Long paths make a few thousand names weigh as much as many more."""

import filecmp
import os
import shutil
import subprocess
import sys

from shapes import Site

DEEP = "/".join(14 * [250 * "d"])
SMALL, LARGE = 1500, 4500  # the difference has 10 MiB of paths
GROWTH_MAX_MIB = 4

site = Site(sys.argv[1])


def names_in(directory):
    """Returns the names with their kinds and link counts."""
    listing = subprocess.check_output(["find", "-printf", "%f %y%n\\n"], cwd=f"m/{directory}", text=True)
    return sorted(listing.splitlines())


def refuse(temporary, words, *command):
    ended = subprocess.run([*site.command, *command], env={**os.environ, "TMPDIR": temporary}, text=True,
                           capture_output=True)
    assert ended.returncode != 0 and words in ended.stderr, f"{command}: {ended.returncode}: {ended.stderr[-1000:]}"


def fail_without_space(source, chain, copy):
    shutil.copy("first-index", "index")
    names = names_in(copy)
    for temporary, words in ("full", "full has too little free space"), ("missing", "temporary file in missing"):
        refuse(temporary, words, "backup", "refused.tar", source, "--index", "index")
        assert filecmp.cmp("index", "first-index", shallow=False), "the index has changed"
        assert not any(name.startswith(("refused", "index.")) for name in os.listdir()), os.listdir()
        refuse(temporary, words, "restore", chain, "refused", "--only", "kept")
        assert not os.path.exists("m/refused")
        refuse(temporary, words, "restore", f"{chain}/2.tar", copy)
    assert names_in(copy) == names, "a part of the deletion list was carried out"


def measure(count):
    """Returns the Cost of each command."""
    source, copy, chain, index = (f"{name}-{count}" for name in ("source", "copy", "chain", "index"))
    os.mkdir(chain)
    site.create("flat", count, f"{source}/gone/{DEEP}")
    site.create("pairs", 10, f"{source}/kept")
    costs = {"backup": site.run("backup", f"{chain}/1.tar", source, "--index", index),
             "backup --live": site.run("backup", "--live", os.devnull, source),
             "restore": site.run("restore", f"{chain}/1.tar", copy)}
    assert names_in(copy) == names_in(source)
    os.rename(f"m/{source}/gone", f"m/gone-{source}")
    shutil.copy(index, "first-index")
    costs["incremental backup"] = site.run("backup", f"{chain}/2.tar", source, "--index", index)
    costs["restore --only"] = site.run("restore", chain, f"part-{count}", "--only", "kept")
    assert names_in(f"part-{count}") == names_in(source)
    if count == LARGE:
        subprocess.run([*site.command, "restore", chain, "accepted", "--only", "kept"], check=True,
                       env={**os.environ, "TMPDIR": "unlimited"})
        fail_without_space(source, chain, copy)
    os.rename(f"m/{copy}/gone", f"m/gone-{copy}")  # each deletion then takes one request
    costs["incremental restore"] = site.run("restore", f"{chain}/2.tar", copy)
    for command, cost in costs.items():
        print(f"{command}, {count} files: {cost.memory_mib:.1f} MiB, {cost.seconds:.1f} s", flush=True)
    return costs


small, large = measure(SMALL), measure(LARGE)
growing = [command for command in small if large[command].memory_mib > small[command].memory_mib + GROWTH_MAX_MIB]
assert not growing, f"the memory grows: {growing}"
assert os.listdir(site.temporary) == []
