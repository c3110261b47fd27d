"""The changes of the mover, a writer that creates, renames and removes directories with one file each.

Such a directory and its file are an *item*. Each new name has the item's number and that of the change, as in
left/d7-12/f7-15. The mover picks its items from listings, so after a rollback it changes them under older names."""
import os
import random
import re
from pathlib import Path

from changes import LARGE, SMALL, Write, store, sync_directory

PARENTS = ("left", "right")
ITEMS = 6


def subject_of(path: str) -> str:
    """Returns the `path` that the journal has for a file or directory."""
    match = re.search(r"\b[df](\d+)-\d+", path)
    return f"item/{match[1]}" if match else path


def list_directories(root: Path) -> list[str]:
    return sorted(f"{parent}/{name}" for parent in PARENTS for name in os.listdir(root / parent))


def draw_move(chance: random.Random, number: int, root: Path) -> Write:
    label, parent, directories = f"move-{number}", chance.choice(PARENTS), list_directories(root)
    if len(directories) < ITEMS:
        size = chance.choice((SMALL, LARGE))
        return Write(label, f"item/{number}", 0, size, new_name=f"{parent}/d{number}-{number}/f{number}-{number}")
    directory = chance.choice(directories)
    item, files = subject_of(directory), sorted(os.listdir(root / directory))
    suffix = f"{Path(item).name}-{number}"
    if not files or chance.random() < 0.15:
        return Write(label, item, 0, 0, old_name=directory)
    if chance.random() < 0.5:
        return Write(label, item, 0, 0, old_name=directory, new_name=f"{parent}/d{suffix}")
    return Write(label, item, 0, 0, old_name=f"{directory}/{files[0]}", new_name=f"{directory}/f{suffix}")


def perform_move(move: Write, root: Path) -> None:
    old, new = root / move.old_name, root / move.new_name
    if not move.old_name:
        new.parent.mkdir()
        store(move, new)
        changed = [new.parent, new.parent.parent]
    elif move.new_name:
        old.rename(new)
        changed = [new.parent, old.parent]
    else:
        for file in old.iterdir():
            file.unlink()
        old.rmdir()
        changed = [old.parent]
    for directory in changed:
        sync_directory(directory)
