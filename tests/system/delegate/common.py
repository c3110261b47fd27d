"""Helpers for the tests of -o delegate. WORK is the test's directory, and the mount `h` has the option."""
import contextlib
import faulthandler
import itertools
import json
import os
import signal
import subprocess
import sys
import threading
import time

WORK = sys.argv[1]
HOLDER = f"{WORK}/h"
NODE = "127.0.0.2:3001"
TRIES = 20  # a busy machine can end a delegation at any time, so a test repeats its preparation
numbers = itertools.count()
faulthandler.dump_traceback_later(280, exit=True)  # shows where a test hangs, before its time limit


def toystore(*words, **options):
    return subprocess.run(["toystore", "--node", NODE, *words], capture_output=True, text=True, check=False,
                          stdin=subprocess.DEVNULL, **options)


def must(*words):
    result = toystore(*words)
    assert result.returncode == 0, (words, result)
    return result.stdout


def read(path):
    with open(path, "rb") as file:
        return file.read()


def write(path, data, mode="xb"):
    with open(path, mode) as file:
        file.write(data)


def status(mount=HOLDER):
    return json.loads(read(f"{mount}/.toystore/status"))


def wait_for(condition, what, seconds=60):
    end = time.monotonic() + seconds
    while not condition():
        assert time.monotonic() < end, f"never came true: {what}"
        time.sleep(0.05)


def errno_of(call, *arguments):
    try:
        call(*arguments)
    except OSError as error:
        return error.errno
    return 0


def new_tree(parent=""):
    """Makes a directory in the holder, waits until it is delegated, and returns its path in the store."""
    for _ in range(TRIES):
        name = f"{parent}tree{os.getpid()}x{next(numbers)}"
        os.mkdir(f"{HOLDER}/{name}")
        os.listdir(f"{HOLDER}/{name}")
        if status()["delegations"] > 0:
            return name
        time.sleep(0.5)
    raise AssertionError("no directory is ever delegated")


def send(how, *names):
    """Sends a signal to processes whose ids the test has put into the environment as PID_name."""
    for name in names:
        os.kill(int(os.environ[f"PID_{name}"]), how)


@contextlib.contextmanager
def stopped(*names):
    send(signal.SIGSTOP, *names)
    try:
        yield
    finally:
        send(signal.SIGCONT, *names)


def with_backlog(tree, change, then):
    """Calls `change` while the nodes are stopped, and sends the signal `then` to the holder before they
    continue. A batch is in flight by then, so the change stays in the holder. Returns False, without the
    signal, if the holder has not answered from its table."""
    def work():
        write(f"{HOLDER}/{tree}/in_flight", b"first batch")
        time.sleep(0.05)
        change()

    os.listdir(f"{HOLDER}/{tree}")
    worker = threading.Thread(target=work)
    with stopped("1", "2", "3"):
        worker.start()
        worker.join(0.6)
        is_local = not worker.is_alive()
        if is_local:
            send(then, "h")
    worker.join()
    return is_local


def remedies(kind):
    return [trouble["remedy"] for trouble in status()["troubles"] if trouble["what"] == kind]


def warning_raised(kind):
    wait_for(lambda: any(remedies(kind)), f"the holder has the warning {kind}")


def warning_ended(kind):
    wait_for(lambda: not remedies(kind), f"the warning {kind} ends")
