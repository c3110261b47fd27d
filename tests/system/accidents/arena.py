"""An arena is the directory in which one round of tree commands plays. Its model says what the test has put there.

    site/ARENA/home/tree     the tree that commands remove, copy and restore
    site/ARENA/next          a successor, which may take the tree's name
    site/ARENA/elsewhere     for links to the tree, and for whatever is moved out of it

Each planted file has contents of its own, by which the oracle recognizes it under any name."""
import hashlib
import os
import random
import stat
from collections import defaultdict
from pathlib import Path
from typing import NamedTuple

from changes import LARGE

SITE = "site"  # the S3 bucket of all arenas
HOME, TREE, NEXT, ELSEWHERE = "home", "home/tree", "next", "elsewhere"
FOLDERS = ("d0", "d0/deep", "d1", "d2")


class Entry(NamedTuple):
    mode: int
    digest: str = ""  # of a file's contents, or of a symbolic link's target

    @property
    def is_directory(self) -> bool:
        return stat.S_ISDIR(self.mode)


Tree = dict[str, Entry]  # by relative path; the top is ""


def digest_of(content: bytes) -> str:
    return hashlib.sha256(content).hexdigest()[:12]


def is_within(path: str, top: str) -> bool:
    return path == top or path.startswith(f"{top}/") or not top


def subtree(tree: Tree, top: str) -> Tree:
    return {path[len(top):].lstrip("/"): entry for path, entry in tree.items() if is_within(path, top)}


def without(tree: Tree, top: str) -> Tree:
    return {path: entry for path, entry in tree.items() if not is_within(path, top)}


def placed(tree: Tree, top: str) -> Tree:
    return {f"{top}/{path}".strip("/"): entry for path, entry in tree.items()}


def survey(top: Path) -> Tree:
    """Reads a tree through the mount. The result is empty if `top` does not exist."""
    try:
        mode = top.lstat().st_mode
        if not stat.S_ISDIR(mode):
            return {"": Entry(mode, digest_of(os.fsencode(top.readlink()) if stat.S_ISLNK(mode) else top.read_bytes()))}
        tree = {"": Entry(mode)}
        for name in os.listdir(top):
            tree |= placed(survey(top / name), name)
        return tree
    except FileNotFoundError:
        return {}


def split_links(top: Path, tree: Tree) -> list[list[str]]:
    """Returns the groups of names that have equal contents, but are not one file."""
    names = defaultdict(list)
    for path, entry in tree.items():
        if stat.S_ISREG(entry.mode):
            names[entry.digest].append(path)
    return [paths for paths in names.values() if len({(top / path).lstat().st_ino for path in paths}) > 1]


class Followed:
    """A directory that the model follows through renames, with each state that it has had since."""

    def __init__(self, path: str, model: Tree) -> None:
        self.path: str | None = path  # None once a rename has found its name free, so a command has removed it
        self.states = [subtree(model, path)]


class Arena:
    """Each change is made through the mount, and enters the model only if it has succeeded."""

    def __init__(self, mount_point: Path, name: str, seed: int) -> None:
        self.name, self.key = name, f"{SITE}/{name}"
        self.root = mount_point / self.key
        self.chance = random.Random(f"{seed} {name}")
        self.model: Tree = {}
        self.followed: list[Followed] = []

    def key_of(self, path: str) -> str:
        return f"{self.key}/{path}"

    def follow(self, *paths: str) -> list[Followed]:
        self.followed = [Followed(path, self.model) for path in paths]
        return self.followed

    def update(self, model: Tree) -> None:
        self.model = model
        for each in self.followed:
            if each.path is not None:
                each.states.append(subtree(model, each.path))

    def adopt(self) -> None:
        """Takes the present state as the model, once the oracle has accepted it."""
        self.model, self.followed = survey(self.root), []

    def mkdir(self, path: str) -> None:
        (self.root / path).mkdir(0o755)
        self.update(self.model | {path: Entry(stat.S_IFDIR | 0o755)})

    def create(self, path: str, content: bytes = b"") -> None:
        content = content or self.chance.randbytes(LARGE if self.chance.random() < 0.1 else 200)
        mode = self.chance.choice((0o600, 0o644, 0o755))
        with open(os.open(self.root / path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, mode), "wb") as file:
            file.write(content)
        self.update(self.model | {path: Entry(stat.S_IFREG | mode, digest_of(content))})

    def link(self, old: str, new: str) -> None:
        os.link(self.root / old, self.root / new)
        self.update(self.model | {new: self.model[old]})

    def unlink(self, path: str) -> None:
        (os.rmdir if self.model[path].is_directory else os.unlink)(self.root / path)
        self.update(without(self.model, path))

    def rename(self, old: str, new: str) -> None:
        os.rename(self.root / old, self.root / new)
        for each in self.followed:
            if each.path is not None and is_within(each.path, new):
                each.path = None
            elif each.path is not None and is_within(each.path, old):
                each.path = new + each.path[len(old):]
        self.update(without(without(self.model, old), new) | placed(subtree(self.model, old), new))

    def files(self, top: str) -> list[str]:
        """Returns the planted files below `top`, without those of a bucket."""
        return sorted(path for path, entry in self.model.items()
                      if is_within(path, top) and stat.S_ISREG(entry.mode) and Path(path).name.startswith("f"))

    def plant(self, count: int, has_links: bool) -> None:
        for path in ("", HOME, TREE, NEXT, ELSEWHERE, *(f"{TREE}/{folder}" for folder in (*FOLDERS, "empty"))):
            self.mkdir(path)
        for number in range(count):
            self.create(f"{TREE}/{FOLDERS[number % len(FOLDERS)]}/f{number}")
        self.create(f"{NEXT}/f-next")
        (self.root / TREE / "symlink").symlink_to("d0/f0")
        self.update(self.model | {f"{TREE}/symlink": Entry(stat.S_IFLNK | 0o777, digest_of(b"d0/f0"))})
        for number, old in enumerate(self.chance.choices(self.files(TREE), k=6) if has_links else []):
            self.link(old, f"{TREE}/{self.chance.choice(FOLDERS)}/f-link{number}" if number else f"{ELSEWHERE}/f-link")
