"""What other users do while a tree command is held. Each public method is one word of the step `meanwhile`."""
import errno
import os
import signal
import tarfile
from collections.abc import Callable

from arena import ELSEWHERE, HOME, NEXT, TREE, Arena, is_within, survey
from buckets import VAULT, Buckets
from common import Failure, log
from held_command import HeldCommand

MOVED_HOME, FORMER_TREE, COPY = "moved-home", "home/former-tree", "home/copy"
# The command may have removed or created a name first.
LOST_RACES = (errno.ENOENT, errno.ESTALE, errno.EEXIST, errno.ENOTEMPTY)


class Disturbances:
    def __init__(self, arena: Arena, buckets: Buckets, command: HeldCommand, results: set[str],
                 kill: Callable[[str], None]) -> None:
        """`results` are the paths that the command is meant to create. `kill` ends the node in a place."""
        self.arena, self.buckets, self.command, self.results, self.kill_place = arena, buckets, command, results, kill

    def carry_out(self, words: list[str]) -> None:
        for word in words:
            log(f"    meanwhile: {word}")
            getattr(self, word.replace("-", "_"))()

    def _attempt(self, change: Callable[..., None], *paths: str) -> None:
        try:
            change(*paths)
        except OSError as error:
            if error.errno not in LOST_RACES:
                raise
            log(f"        too late: {error}")

    # ---- programs in the mount ----

    def swap(self) -> None:
        """A job's next run gives the tree's name to another directory."""
        self._attempt(self.arena.rename, TREE, FORMER_TREE)
        self._attempt(self.arena.rename, NEXT, TREE)

    def move_parent(self) -> None:
        self._attempt(self.arena.rename, HOME, MOVED_HOME)

    def shuffle(self) -> None:
        """Moves names in both directions, so that a walk in any order can miss one."""
        for number, path in enumerate(self.arena.chance.sample(self.arena.files(TREE), 4)):
            self._attempt(self.arena.rename, path, f"{TREE}/d{number % 3}/f-moved{number}")
        self._attempt(self.arena.rename, f"{TREE}/d2", f"{TREE}/d0/d2")
        self._attempt(self.arena.rename, f"{TREE}/d0/deep", f"{TREE}/d1/deep")

    def rescue(self) -> None:
        """Links a file, and moves a directory, out of the tree."""
        self._attempt(self.arena.link, self.arena.files(f"{TREE}/d1")[0], f"{ELSEWHERE}/f-rescued")
        self._attempt(self.arena.rename, f"{TREE}/d2", f"{ELSEWHERE}/rescued")

    def smuggle(self) -> None:
        """Moves a bucket with versions into the tree."""
        self._attempt(self.arena.rename, f"{ELSEWHERE}/{VAULT}", f"{TREE}/d1/{VAULT}")

    def squat(self) -> None:
        """Takes names that the command is about to create: one file, and the directories above it."""
        path = self.arena.chance.choice(sorted(path for path in self.results if "/d2/f" in path))
        for end in (index for index, letter in enumerate(path) if letter == "/"):
            self._attempt(self.arena.mkdir, path[:end])
        self._attempt(self.arena.create, path)

    # ---- other entry points ----

    def pry(self) -> None:
        """Looks for unfinished work through S3, the mount, ls, a backup and a copy. S3 deletes what it finds."""
        arena, cluster, asked = self.arena, self.buckets.cluster, self.buckets.asked
        known = {*arena.model, *self.results}
        found = {"S3": self.buckets.delete_unknown_keys(f"{arena.name}/", known.__contains__)}
        seen = {"the mount": list(survey(arena.root))}
        names = cluster.must(asked, "ls", arena.key_of(HOME)).output.splitlines()
        seen["ls"] = [f"{HOME}/{name.rstrip('/')}" for name in names]
        cluster.must(asked, "backup", str(cluster.directory / "pried.tar"), arena.key)
        with tarfile.open(cluster.directory / "pried.tar") as archive:
            paths = [os.path.relpath(name) for name in archive.getnames()]
        seen["a backup"] = [path for path in paths if path != "." and not is_within(path, ".toystore")]
        copy = f"pried-{arena.name}-{arena.chance.getrandbits(32)}"
        cluster.must(asked, "cp", "-r", arena.key, copy)
        seen["a copy"] = list(survey(cluster.mount_point / copy))
        found |= {place: [path for path in paths if path not in known] for place, paths in seen.items()}
        if any(found.values()):
            raise Failure("unfinished work is not private: " + "; ".join(
                f"{place} has {paths[0]}" for place, paths in found.items() if paths))

    # ---- processes ----

    def interrupt(self) -> None:
        self.command.send_signal(signal.SIGINT)

    def crash(self) -> None:
        self.command.send_signal(signal.SIGKILL)

    def kill_b(self) -> None:
        self.kill_place("b")
