"""follow_appends.py A B: a reader follows a log while its own mount and another one append to it."""
import os
import sys
import threading

LINES = 1500


def append(fd: int, name: bytes, lines_per_sync: int) -> None:
    for number in range(LINES):
        os.write(fd, b"%s %d\n" % (name, number))
        if number % lines_per_sync == 0:
            os.fsync(fd)
    os.close(fd)


def check(name: str, reader_is_first: bool) -> None:
    here, there = (f"{mount}/{name}" for mount in sys.argv[1:3])
    with open(here, "wb") as file:
        file.write(b"start\n")
    reader = os.open(here, os.O_RDONLY) if reader_is_first else -1
    writers = [threading.Thread(target=append, args=(os.open(path, os.O_WRONLY | os.O_APPEND), *habit))
               for path, habit in ((here, (b"here", 100)), (there, (b"elsewhere", 5)))]
    reader = reader if reader_is_first else os.open(here, os.O_RDONLY)
    for writer in writers:
        writer.start()
    followed = b""
    while True:
        is_complete = not any(writer.is_alive() for writer in writers)
        data = os.read(reader, 65536)
        followed += data
        if is_complete and not data:
            break
    os.close(reader)
    with open(there, "rb") as file:
        stored = file.read()
    assert len(set(stored.splitlines())) == stored.count(b"\n") == 2 * LINES + 1, f"{name}: an append is lost"
    at = len(os.path.commonprefix([followed, stored]))
    assert followed == stored, f"{name}: read {followed[at:at + 40]!r} instead of {stored[at:at + 40]!r} at {at}"


check("reader_first", reader_is_first=True)
check("writer_first", reader_is_first=False)
