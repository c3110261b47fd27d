"""outage_told.py HERE THERE PID...: the nodes PID stop for longer than the mount HERE waits, while a
program that writes there starts a child process. The exec closes the child's copy of the file, and
nobody looks at what that close says: the program itself must hear of what was lost, or lose nothing."""
import os
import signal
import subprocess
import sys

here, there, *nodes = sys.argv[1:]
FIRST, LAST = b"first " * 20000, b"last\n"


def tell(how):
    for node in nodes:
        os.kill(int(node), how)


def write_through_an_outage(name):
    """The errors that the program is told."""
    errors = []
    fd = os.open(f"{here}/{name}", os.O_WRONLY | os.O_CREAT | os.O_TRUNC)
    os.write(fd, FIRST)
    tell(signal.SIGSTOP)
    subprocess.run(["true"])
    tell(signal.SIGCONT)
    for step in lambda: os.write(fd, LAST), lambda: os.fsync(fd), lambda: os.close(fd):
        try:
            step()
        except OSError as error:
            errors.append(error.strerror)
    return errors


told = write_through_an_outage("f")
print("the program was told:", told)
if not told:
    with open(f"{there}/f", "rb") as file:
        got = file.read()
    if got != FIRST + LAST:
        sys.exit(f"nothing, and the file has {len(got)} bytes, {got.count(0)} of them zeros")
