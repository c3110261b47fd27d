"""Judges a tree command by its exit status, its messages, and what a user then finds in the arena.

1. A command acts on the directory that it has checked, and a guard holds at every depth.
2. Exit status 0 means complete. After a failure, a removal or a copy is whole or absent.
3. Nothing of unfinished work can be seen; disturbances.py checks that while the command runs.

Each function returns the problems that it has found."""
from collections.abc import Callable
from pathlib import Path

from arena import Arena, Followed, Tree, is_within, placed, split_links, subtree, survey, without
from buckets import VAULT
from cluster import Answer
from common import Failure, comes_true

INDETERMINATE = 4
SETTLE_S = 3  # a mount may show a change a little later than the command has made it


def demand(answer: Answer, problems_of: Callable[[], list[str]]) -> None:
    if not comes_true(SETTLE_S, lambda: not problems_of(), 0.2) and (problems := problems_of()):
        raise Failure("\n    ".join([f"after {answer}", *problems[:12]]))


def is_certain_failure(answer: Answer) -> bool:
    return 0 < answer.status < INDETERMINATE


def differences(expected: Tree, found: Tree) -> list[str]:
    return [f"{path}: " + ("is missing" if path not in found else "should not exist" if path not in expected
                           else f"is {found[path]} instead of {expected[path]}")
            for path in sorted({*expected, *found}) if expected.get(path) != found.get(path)]


def copy_problems(states: list[Tree], found: Tree, top: Path) -> list[str]:
    """Compares a copy with a tree that has had several states. It must have all that the tree has had throughout."""
    problems = [f"{top / path}: the source has never had this entry" for path, entry in found.items()
                if all(state.get(path) != entry for state in states)]
    for path, entry in states[0].items():
        if all(state.get(path) == entry for state in states):
            is_missing = path not in found
        else:  # it was renamed
            is_missing = all(entry in state.values() for state in states) and entry not in found.values()
        if is_missing:
            problems.append(f"{top / path}: is missing")
    return problems or [f"{top}: {names} are no longer one file" for names in split_links(top, found)]


def is_gone(tree: Followed, found: Tree) -> bool:
    return tree.path is None or tree.path not in found


def removal_problems(arena: Arena, tree: Followed, answer: Answer) -> list[str]:
    """Nothing but `tree` may be gone, under whichever name it had by then."""
    found = survey(arena.root)
    is_removed = is_gone(tree, found)
    problems = differences(without(arena.model, tree.path) if is_removed and tree.path else arena.model, found)
    if answer.status == 0 and not is_removed:
        problems.insert(0, f"the directory that the command has checked still exists, as {tree.path}")
    if is_certain_failure(answer) and is_removed and "toystore: removed " not in answer.errors:
        problems.insert(0, "the command has failed, and does not say that it has removed the tree")
    if is_removed and any(Path(path).name == VAULT for path in tree.states[0]):
        problems.insert(0, "a bucket with locked versions was removed with the tree")
    return problems


def copying_problems(arena: Arena, sources: list[Followed], targets: list[str], answer: Answer) -> list[str]:
    """One of `targets` may be a copy of one of `sources`, unless another user has taken that name."""
    found = survey(arena.root)
    target = next((path for path in targets if path in found and path not in arena.model), None)
    if target is None:
        return ["there is no copy"] * (answer.status == 0) + differences(arena.model, found)
    return (["the command has failed, but the copy exists"] * is_certain_failure(answer) +
            min((copy_problems(source.states, subtree(found, target), arena.root / target) for source in sources),
                key=len) + differences(arena.model, without(found, target)))


def undo_problems(arena: Arena, states: list[Tree], target: str) -> list[str]:
    found = survey(arena.root)
    return (copy_problems(states, subtree(found, target), arena.root / target) +
            differences(arena.model, without(found, target)))


def restoring_problems(arena: Arena, old: Tree, places: list[str], answer: Answer) -> list[str]:
    """`old` is the tree in the snapshot. All that exists must stay, and after a success, one place has all names."""
    found = survey(arena.root)
    allowed: Tree = {}
    for place in places:
        parent = str(Path(place).parent)
        allowed |= {parent: old[""]} | placed(old, place)
    expected = {path: entry for path, entry in allowed.items() if path in found} | arena.model
    problems = differences(expected, found)
    missing = min(([path for path in placed(old, place) if path not in found] for place in places), key=len)
    if answer.status == 0:
        return problems + [f"{path}: was not restored" for path in missing]
    named = [path for path in allowed if f"{arena.key_of(path)}:" in answer.errors]
    return problems + [f"{path}: was not restored, and no message names it or a directory above it"
                       for path in missing if len(places) == 1 and not any(is_within(path, top) for top in named)]


def files_with(text: bytes, tops: list[Path]) -> list[Path]:
    def contains(file: Path) -> bool:
        try:
            return file.is_file() and text in file.read_bytes()
        except FileNotFoundError:  # a node has just deleted it
            return False
    return [file for top in tops for file in top.rglob("*") if contains(file)]
