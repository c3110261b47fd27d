"""writer.py DIRECTORY LIST: writes files until SIGTERM, and then a burst of them into a new directory.

Each file repeats its own name. LIST gets the path of each file whose close has succeeded, relative to DIRECTORY."""
import os
import signal
import sys

BURST = 60
directory, closed = sys.argv[1], open(sys.argv[2], "w", buffering=1)
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])


def write(name):
    with open(f"{directory}/{name}", "w") as file:
        file.write(f"{name}\n" * 400)
    print(name, file=closed)


os.makedirs(f"{directory}/running")
count = 0
while signal.sigtimedwait([signal.SIGTERM], 0.5) is None:
    write(f"running/{count}")
    count += 1
os.mkdir(f"{directory}/stopping")
for count in range(BURST):
    write(f"stopping/{count}")
