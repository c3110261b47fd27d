"""The steps of the tree stories. Each public method of TreeSteps is one kind of line in a plan.

`plant` begins a round in a new arena (arena.py). The commands then work on its tree, always through machine a."""
import re
import shlex
import subprocess
from collections.abc import Callable
from pathlib import Path

import tree_oracle as oracle
from arena import ELSEWHERE, HOME, NEXT, TREE, Arena, Tree, placed, subtree, survey
from buckets import LEDGER, VAULT, Buckets
from changes import LARGE
from cluster import Answer, Cluster
from common import Failure, comes_true, log, wait_for
from disturbances import COPY, MOVED_HOME, Disturbances
from held_command import HeldCommand

QUOTA_BYTES = 50_000_000
SECRET = f"{TREE}/d1/secret"


class TreeSteps:
    def __init__(self, cluster: Cluster, seed: int, kill: Callable[[str], None]) -> None:
        self.cluster, self.seed, self.kill = cluster, seed, kill
        self.asked = cluster.places["a"]
        self.buckets = Buckets(cluster, self.asked, seed)
        self.arenas: list[Arena] = []
        self.extras: tuple[str, ...] = ()  # of the arena
        self.held_change, self.disturbances = 0, list[str]()  # for the next command
        self.was_disturbed = False  # the last command had a reason to fail
        self.removed: tuple[Answer, list[Tree]] | None = None  # the last removal, and the states of its tree
        self.old: Tree = {}  # the tree before the step `damage`

    @property
    def arena(self) -> Arena:
        return self.arenas[-1]

    def _must(self, *words: str) -> Answer:
        return self.cluster.must(self.asked, *words)

    def _run(self, words: list[str], results: Tree, may_fail: bool = False) -> Answer:
        """Runs a command beside the disturbances. Without those, it must succeed, unless it `may_fail`."""
        command = HeldCommand(self.cluster, self.asked, words, self.held_change)
        others = Disturbances(self.arena, self.buckets, command, set(results), self.kill)
        answer = command.finish(lambda: others.carry_out(self.disturbances))
        self.was_disturbed = command.is_held.is_set() and self.disturbances != ["pry"]
        self.held_change, self.disturbances = 0, []
        log(f"    toystore {' '.join(words)}: {answer}")
        if answer.status != 0 and not (may_fail or self.was_disturbed):
            raise Failure(f"toystore {' '.join(words)} has no reason to fail: {answer}")
        if answer.status > 0 and not answer.errors:
            raise Failure(f"toystore {' '.join(words)} has failed without a message")
        return answer

    # ---- preparations ----

    def snapshots_off(self) -> None:
        for name in re.findall(r"\bround\S+", self._must("history").output):
            self._must("snapshot", "--release", name)
        self._must("config", "history", "off")

    def plant(self, count: str, *extras: str) -> None:
        """Plants a tree of so many files, with any of these extras.

        links: hard links, one of them from outside. quota: one inside the tree. tight-quota: no room for a copy.
        vault: a bucket with versions deep in the tree. spare-vault: one beside it. next-vault: one in the successor."""
        self.arenas.append(Arena(self.cluster.mount_point, f"round{len(self.arenas) + 1}", self.seed))
        arena, self.extras, self.removed = self.arena, extras, None
        arena.plant(int(count), "links" in extras)
        for extra, path in ("vault", f"{TREE}/d0"), ("spare-vault", ELSEWHERE), ("next-vault", NEXT):
            if extra in extras:
                self.buckets.restore_vault(arena.key_of(path))
                arena.update(arena.model | placed(survey(arena.root / path / VAULT), f"{path}/{VAULT}"))
        if "quota" in extras:
            self._must("quota", arena.key_of(f"{TREE}/d1"), str(QUOTA_BYTES))
        if "tight-quota" in extras:
            self._must("quota", arena.key_of(HOME), "1G", str(len(subtree(arena.model, HOME)) + 8))

    def meanwhile(self, change: str, *disturbances: str) -> None:
        """Holds the next command before its change of that number, for these methods of disturbances.py."""
        self.held_change, self.disturbances = int(change), list(disturbances)

    def damage(self, part: str) -> None:
        """Takes a snapshot, and deletes `all` of the tree through the mount; or deletes `half`, and replaces a file."""
        arena = self.arena
        self._must("snapshot", arena.name)
        self.old = subtree(arena.model, TREE)
        doomed = set(placed(self.old, TREE))
        if part == "half":
            doomed = {*placed(subtree(self.old, "d2"), f"{TREE}/d2"), *arena.files(TREE)[::2]}
        for path in sorted(doomed, reverse=True):
            arena.unlink(path)
        if part == "half":
            arena.create(min(path for path in doomed if "/d0/" in path))

    # ---- the commands ----

    def remove_tree(self, *options: str) -> None:
        arena = self.arena
        tree, = arena.follow(TREE)
        answer = self._run(["rm", "-r", *options, arena.key_of(TREE)], {}, may_fail="vault" in self.extras)
        oracle.demand(answer, lambda: oracle.removal_problems(arena, tree, answer))
        arena.adopt()
        if oracle.is_gone(tree, arena.model):
            self.removed = answer, tree.states

    def undo(self, how: str) -> None:
        """Undoes the removal, if there was one: by the `printed` command, or by a `plain` undelete."""
        if self.removed is None:
            return
        arena, (removal, states) = self.arena, self.removed
        printed = re.search(r"toystore (undelete .*)", removal.errors)
        if printed is None:
            if 0 <= removal.status < oracle.INDETERMINATE:
                raise Failure(f"rm -r has printed no undo: {removal}")
            return
        if MOVED_HOME in arena.model:
            arena.rename(MOVED_HOME, HOME)
        if TREE in arena.model:
            arena.rename(TREE, NEXT)
        answer = self._run(shlex.split(printed[1]) if how == "printed" else ["undelete", arena.key_of(TREE)], {})
        oracle.demand(answer, lambda: oracle.undo_problems(arena, states, TREE))
        arena.adopt()
        if "quota" in self.extras and str(QUOTA_BYTES) not in self._must("quota", arena.key_of(f"{TREE}/d1")).output:
            raise Failure("the undo has not restored the quota")

    def copy_tree(self) -> None:
        arena = self.arena
        sources = arena.follow(TREE, NEXT)  # before its snapshot, the command has checked nothing
        answer = self._run(["cp", "-r", arena.key_of(TREE), arena.key_of(COPY)], placed(sources[0].states[0], COPY),
                           may_fail="tight-quota" in self.extras)
        if sources[1].path != TREE:
            del sources[1]
        targets = [COPY, COPY.replace(HOME, MOVED_HOME)]
        oracle.demand(answer, lambda: oracle.copying_problems(arena, sources, targets, answer))
        arena.adopt()

    def undelete(self, *options: str) -> None:
        """Restores from the snapshot of `damage`. After a failure, `undelete --missing` must complete the tree."""
        arena = self.arena
        answer = self._run(["undelete", *options, "--at", arena.name, arena.key_of(TREE)], placed(self.old, TREE))
        places = [TREE, *([TREE.replace(HOME, MOVED_HOME)] if MOVED_HOME in arena.model else [])]
        oracle.demand(answer, lambda: oracle.restoring_problems(arena, self.old, places, answer))
        arena.adopt()
        if answer.status != 0:
            self.undelete("--missing")

    def forget(self, how: str, size: str) -> None:
        """Erases a `small` or `large` file that a snapshot has. Before that, it loses its name: by `unlink`, also
        `linked` or `renamed` under another name, or with its tree in the `trash`."""
        arena = self.arena
        text = arena.chance.randbytes(20).hex().encode()
        arena.create(SECRET, text + arena.chance.randbytes(LARGE if size == "large" else 3000))  # incompressible
        other = f"{ELSEWHERE}/secret"
        if how == "linked":
            arena.link(SECRET, other)
        self._must("snapshot", arena.name)
        drives = [drive.path for machine in self.cluster.members for drive in (machine.data, machine.disk)]
        wait_for("the secret to reach a disk", 30, lambda: oracle.files_with(text, drives), 0.5)
        if how == "renamed":
            arena.rename(SECRET, other)
            self._must("snapshot", f"{arena.name}-renamed")
        if how == "trash":
            self.remove_tree("--no-wait")
        for path in arena.chance.sample((SECRET, other), 2):
            if path in arena.model:
                arena.unlink(path)
        answer = self._forget_with_all_nodes()
        log(f"    toystore history --forget: {answer}")
        if answer.status == 0:
            snapshots = self.cluster.mount_point / ".toystore/at"
            if kept := oracle.files_with(text, drives + [each / arena.key for each in snapshots.iterdir()]):
                raise Failure(f"history --forget has exited with 0, but the contents remain in {kept[0]}")
        elif not answer.errors or (how == "unlink" and not self.was_disturbed):
            raise Failure(f"history --forget has no reason to fail: {answer}")
        oracle.demand(answer, lambda: oracle.differences(arena.model, survey(arena.root)))

    def _forget_with_all_nodes(self) -> Answer:
        """The command may wait for a node that is down, so that node starts after a while."""
        command = HeldCommand(self.cluster, self.asked, ["history", "--forget", self.arena.key_of(SECRET)], 0)
        self.was_disturbed = self.cluster.running != self.cluster.members
        try:
            command.process.wait(5)
        except subprocess.TimeoutExpired:
            for machine in self.cluster.members:
                machine.start()
        return command.finish(lambda: None)

    # ---- the end of a round, and of a story ----

    def inspect(self) -> None:
        """The bucket that was planted in this round must still have its versions and locks, wherever it is."""
        def places() -> list[Path]:
            tops = self.arena.root, self.cluster.mount_point / "lost+found"
            return [file.parent for top in tops for file in top.rglob(LEDGER)
                    if "copy" not in file.relative_to(top).parts]  # a copy has no versions
        if not comes_true(60, places, 0.5):
            raise Failure("a bucket with locked versions has no name any more")
        self.buckets.verify_vault(places()[0])
        self.arena.adopt()

    def _stored_files(self) -> int:
        """Unlike any listing, a check also counts the files of unfinished work."""
        return int(self._must("check", "--json").json()["files"])

    def abandon_copy(self) -> None:
        """Runs a copy that the disturbances end. Its files must go, at the latest after a repair. Needs no writers."""
        before = self._stored_files()
        self.copy_tree()
        log(f"    the copy has left {self._stored_files() - before} files")
        if not comes_true(2, lambda: self._stored_files() == before, 0.5):
            self._must("repair")
            wait_for("the abandoned copy to be freed", 120, lambda: self._stored_files() == before, 0.5)

    def await_cleanup(self) -> None:
        """Once the trash is empty, no arena has changed, and a check finds nothing."""
        wait_for("the trash to be emptied", 240,
                 lambda: self.cluster.status(self.asked).json().get("health", {}).get("trash") == [], 0.5)
        for arena in self.arenas:
            if problems := oracle.differences(arena.model, survey(arena.root)):
                raise Failure("\n    ".join([f"{arena.key} has changed after its round:", *problems[:12]]))
        self._must("check")
