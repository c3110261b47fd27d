"""verifying_writer.py DIRECTORY STOPFILE: writes and fsyncs files in a mount until STOPFILE exists, and
after each one stats and reads an earlier one. At the end it reads them all. The exit status is 1 if
any call has failed or any byte was wrong."""

import contextlib
import os
import random
import sys
import threading
import time

SIZES = [300, 50_000, 300_000]
PAUSE_S = 0.1


def content_of(number):
    return random.Random(number).randbytes(SIZES[number % len(SIZES)])


class Writer(threading.Thread):
    """`calls` has the name, the start and the duration of each stat and fsync."""

    def __init__(self, directory):
        super().__init__(daemon=True)
        self.directory, self.stopping = directory, threading.Event()
        self.calls, self.errors, self.written = [], [], []
        os.mkdir(directory)
        self.start()

    def timed(self, name, call, argument):
        began = time.monotonic()
        result = call(argument)
        self.calls.append((name, began, time.monotonic() - began))
        return result

    @contextlib.contextmanager
    def noting_errors(self, number):
        try:
            yield f"{self.directory}/{number}"
        except (OSError, ValueError) as error:
            self.errors.append(f"{time.strftime('%T')} file {number}: {error}")

    def write(self, number):
        with self.noting_errors(number) as path:
            with open(path, "wb") as file:
                file.write(content_of(number))
                file.flush()
                self.timed("fsync", os.fsync, file.fileno())
            self.written.append(number)

    def verify(self, number):
        with self.noting_errors(number) as path:
            size = self.timed("stat", os.stat, path).st_size
            with open(path, "rb") as file:
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
                if file.read() != content_of(number) or size != len(content_of(number)):
                    raise ValueError("the content is wrong")

    def run(self):
        choices, number = random.Random(0), 0
        while not self.stopping.wait(PAUSE_S):
            self.write(number)
            if self.written:
                self.verify(choices.choice(self.written))
            number += 1

    def finish(self):
        """Returns the errors."""
        self.stopping.set()
        self.join()
        for number in self.written:
            self.verify(number)
        return self.errors if self.written else [*self.errors, "nothing was written"]


def main(directory, stop_file):
    writer = Writer(directory)
    while not os.path.exists(stop_file):
        time.sleep(PAUSE_S)
    errors = writer.finish()
    longest_s = max((took for _, _, took in writer.calls), default=0)
    print(f"{len(writer.written)} files, the longest call took {longest_s:.1f} s", *errors[:20], sep="\n")
    return int(bool(errors))


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
