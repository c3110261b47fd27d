"""Draws the plans of the tree stories, in which rm -r, cp -r, undelete and history --forget run beside other users.

A story consists of rounds. Each plants a tree and runs a command on it; tree_steps.py explains the lines."""
import random
from collections.abc import Callable

from plan import SHAPES, Author, Plan

ROUNDS_PER_PLAN = 8
REMOVAL_CHANGES = 7  # about so many changes take a snapshot and detach the tree


class TreeAuthor(Author):
    has_snapshots = True

    def plant(self, *extras: str) -> int:
        count = self.chance.randint(12, 40)
        self.add("plant", count, *extras, *(extra for extra in ("links", "quota") if self.maybe()))
        return count

    def meanwhile(self, last_change: int, *choices: str) -> None:
        """Usually disturbs the next command in one of these ways, or by killing a node."""
        can_lose_node = self.shape != "one" and not self.lines[-2].startswith(("stop", "kill"))
        if self.maybe(0.85):
            self.add("meanwhile", self.chance.randint(1, last_change), self.pick(*choices, *["kill-b"] * can_lose_node))

    def remove(self) -> None:
        self.add("remove-tree", *["--no-wait"] * self.maybe(0.4))
        if self.has_snapshots:
            self.add("undo", self.pick("printed", "printed", "plain"))

    # ---- the rounds ----

    def removal(self) -> None:
        self.plant()
        self.meanwhile(REMOVAL_CHANGES, "swap", "swap", "move-parent", "shuffle", "rescue", "pry", "interrupt", "crash")
        self.remove()

    def guarded_removal(self) -> None:
        """A bucket with versions is in the tree, enters it, or takes its name inside a successor."""
        extra, disturbance = self.chance.choice((("vault", ""), ("spare-vault", "smuggle"), ("next-vault", "swap")))
        self.plant(extra)
        if disturbance:
            self.add("meanwhile", self.chance.randint(1, REMOVAL_CHANGES), disturbance)
        self.add("remove-tree", *["--no-wait"] * self.maybe(0.4))
        self.add("inspect")

    def copy(self) -> None:
        extra = self.pick("", "", "", "vault", "tight-quota")
        count = self.plant(*extra.split())
        self.meanwhile(count + 15, "pry", "pry", "swap", "move-parent", "shuffle", "shuffle", "rescue", "squat",
                       "move-parent interrupt", "crash pry")
        self.add("copy-tree")
        if extra == "vault":
            self.add("inspect")

    def restoration(self) -> None:
        count, part = self.plant(), self.pick("all", "half")
        self.meanwhile(count // 2, "squat", "squat", "move-parent", "pry")
        self.add("damage", part)
        self.add("undelete", *["--missing"] * (part == "half"))

    def erasure(self) -> None:
        self.plant()
        self.add("forget", self.pick("unlink", "linked", "renamed", "trash"), self.pick("small", "large"))

    # ---- the stories ----

    def trees(self) -> None:
        """Rounds of all kinds under writers, some with a node down, and the last ones perhaps without snapshots."""
        self.write()
        for number in range(ROUNDS_PER_PLAN):
            if number == ROUNDS_PER_PLAN - 3 and self.maybe(0.4):
                self.add("snapshots-off")
                self.has_snapshots = False
            rounds = [self.removal, self.removal, self.guarded_removal, self.copy, self.copy]
            if self.has_snapshots:
                rounds += [self.restoration, self.restoration, self.erasure]
            first = len(self.lines)
            if self.shape != "one" and self.maybe(0.3):
                self.add(self.pick("stop", "kill"), self.pick("b", "c"))
            self.chance.choice(rounds)()
            if any(line.startswith(("stop", "kill")) or "kill-b" in line for line in self.lines[first:]):
                self.add("repair")

    def replaced_tree(self) -> None:
        """Another directory takes the name at each step of rm -r."""
        for change in range(1, REMOVAL_CHANGES + 1):
            self.add("plant", 8)
            self.add("meanwhile", change, "swap")
            self.remove()

    def pried_copy(self) -> None:
        """Other entry points look for a copy in the making. A second copy is abandoned after a rename."""
        self.add("meanwhile", self.plant(), "pry")
        self.add("copy-tree")
        self.add("meanwhile", self.plant(), "move-parent", self.pick("crash", "interrupt"))
        self.add("abandon-copy")

    def nested_bucket(self) -> None:
        """rm -r meets a bucket with locked versions deep in its tree."""
        for options in [], ["--no-wait"]:
            self.plant("vault")
            self.add("remove-tree", *options)
            self.add("inspect")


TREE_STORIES: dict[str, Callable[[TreeAuthor], None]] = {story.__name__: story for story in (
    TreeAuthor.trees, TreeAuthor.replaced_tree, TreeAuthor.pried_copy, TreeAuthor.nested_bucket)}


def draw_tree_plan(seed: int, story: str) -> Plan:
    chance = random.Random(f"{story} {seed}")
    author = TreeAuthor(chance, chance.choices(SHAPES, weights=(1, 3, 2))[0])
    author.add("create", author.shape, "s3")
    author.add("#", story)
    TREE_STORIES[story](author)
    author.add("await-cleanup")
    author.add("repair")
    return author.lines
