"""Runs seeded sequences of accidents on real clusters. Start it with run.sh; see "Accidents" in tests/README.md."""
import argparse
import random
import shutil
import sys
import time
from collections.abc import Iterator
from pathlib import Path

from common import Failure, log
from machines import Programs
from plan import STORIES, Plan, draw_plan
from steps import Steps
from tree_plan import TREE_STORIES, draw_tree_plan


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="run.sh", description=__doc__)
    parser.add_argument("--build", type=Path, required=True, help=argparse.SUPPRESS)
    parser.add_argument("--work", type=Path, required=True, help=argparse.SUPPRESS)
    parser.add_argument("seeds", type=int, nargs="*", metavar="SEED")
    parser.add_argument("--minutes", type=float, help="run consecutive seeds for so long, from SEED or a new one")
    parser.add_argument("--story", choices=[*STORIES, *TREE_STORIES], help="draw only this story")
    parser.add_argument("--print", action="store_true", help="print the plans instead of running them")
    parser.add_argument("--plan", type=Path, metavar="FILE", help="run a printed plan, which you may have edited")
    parser.add_argument("--programs", type=Path, metavar="DIR",
                        help="test the toystored, toystore and mount.toystore in this directory")
    parser.add_argument("--keep", type=Path, metavar="DIR", help="keep the logs and drives of failed seeds there")
    arguments = parser.parse_args()
    if not (arguments.seeds or arguments.minutes or arguments.plan):
        parser.error("give a SEED, --minutes or --plan")
    return arguments


def find_programs(build: Path, directory: Path | None) -> Programs:
    built = ("fs/toystored", "fs/cli/toystore", "fs/mount.toystore")
    paths = [directory / Path(path).name if directory else build / path for path in built]
    return Programs(*(path.resolve(strict=True) for path in (*paths, build / "tests/system/libfaults.so")))


def seeds_to_run(arguments: argparse.Namespace) -> Iterator[int]:
    if arguments.minutes is None:
        yield from arguments.seeds or [0]
        return
    deadline = time.monotonic() + 60 * arguments.minutes
    seed = arguments.seeds[0] if arguments.seeds else random.SystemRandom().randrange(10**9)
    while time.monotonic() < deadline:
        yield seed
        seed += 1


def passes(arguments: argparse.Namespace, seed: int, plan: Plan) -> bool:
    directory = arguments.work / f"seed-{seed}"
    directory.mkdir()
    log(f"==== seed {seed} ====")
    try:
        Steps(find_programs(arguments.build, arguments.programs), directory, seed).carry_out(plan)
        log(f"seed {seed} has passed")
        return True
    except Failure as failure:
        if arguments.keep:
            shutil.rmtree(arguments.keep / directory.name, ignore_errors=True)
            shutil.copytree(directory, arguments.keep / directory.name)
        else:
            for file in sorted(directory.glob("*.log")):
                print(f"--- {file.name} (end)", *file.read_text(errors="replace").splitlines()[-20:], sep="\n")
        print(f"FAIL: seed {seed}: {failure}", flush=True)
        return False
    finally:
        shutil.rmtree(directory)


def main() -> int:
    arguments = parse_arguments()
    results = {}
    for seed in seeds_to_run(arguments):
        if arguments.plan:
            plan = [line for line in arguments.plan.read_text().splitlines() if line.strip()]
        elif arguments.story in TREE_STORIES:
            plan = draw_tree_plan(seed, arguments.story)
        else:
            plan = draw_plan(seed, arguments.story)
        if arguments.print:
            print(f"# seed {seed}", *plan, sep="\n")
        else:
            results[seed] = passes(arguments, seed, plan)
    failed = [seed for seed, has_passed in results.items() if not has_passed]
    if results:
        print(f"{len(results) - len(failed)} of {len(results)} seeds have passed; failed: {failed or 'none'}")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
