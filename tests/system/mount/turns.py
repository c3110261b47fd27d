"""turns.py HOW DIRECTORY...: one process for each directory, which are mounts of one store. They take
turns to increment a counter in the file HOW, under a lock on a separate file, and each must see the
increment before. HOW says how the counter is changed:

mmap       through a shared mapping
inherited  with pwrite, through a descriptor that the parent process has opened
disturbed  with pwrite; another process writes elsewhere in the file before the unlock
second     with pwrite; a process without the file open takes the lock first
"""
import fcntl
import mmap
import multiprocessing
import os
import sys
import time

ROUNDS = 5
how, directories = sys.argv[1], sys.argv[2:]


def in_child(action):
    child = multiprocessing.Process(target=action)
    child.start()
    child.join()


def lock_often(path):
    """After some locks without a rival, the mount keeps the lock record and grants locks by itself."""
    lock = os.open(path, os.O_RDWR)
    for _ in range(20):
        fcntl.flock(lock, fcntl.LOCK_EX)
        fcntl.flock(lock, fcntl.LOCK_UN)
        time.sleep(0.005)


def take_turns(number, inherited):
    path = f"{directories[number]}/{how}"
    data, lock = inherited or os.open(path, os.O_RDWR), os.open(path + ".lock", os.O_RDWR)
    page = mmap.mmap(data, 4096) if how == "mmap" else None
    wrong = []
    for turn in range(number, ROUNDS * len(directories), len(directories)):
        turns[number].acquire()
        if how == "second":
            ask_parent(("lock", path))
        fcntl.flock(lock, fcntl.LOCK_EX)
        seen = page[0] if page else os.pread(data, 1, 0)[0]
        if seen != turn:
            wrong.append((turn, seen))
        if page:
            page[0] = turn + 1
        else:
            os.pwrite(data, bytes([turn + 1]), 0)
        if how == "disturbed":
            ask_parent(("write", number))
        fcntl.flock(lock, fcntl.LOCK_UN)
        turns[(number + 1) % len(directories)].release()
    sys.exit(f"{path}: (expected, seen) {wrong}" if wrong else 0)


def ask_parent(request):
    child_end.send(request)
    child_end.recv()


with open(f"{directories[0]}/{how}", "wb") as file:
    file.write(bytes(4096))
open(f"{directories[0]}/{how}.lock", "wb").close()
turns = [multiprocessing.Semaphore(number == 0) for number in range(len(directories))]
parent_end, child_end = multiprocessing.Pipe()
opened = [os.open(f"{top}/{how}", os.O_RDWR) if how in ("inherited", "disturbed") else None for top in directories]
children = [
    multiprocessing.Process(target=take_turns, args=(number, opened[number] if how == "inherited" else None))
    for number in range(len(directories))
]
for child in children:
    child.start()
while any(child.is_alive() for child in children):
    if parent_end.poll(0.05):
        what, argument = parent_end.recv()
        if what == "write":
            os.pwrite(opened[argument], b"x", 100)
        else:
            in_child(lambda: lock_often(argument + ".lock"))
        parent_end.send(None)
sys.exit(any(child.exitcode for child in children))
