"""power_loss.py SEED DIRECTORY...: what a power loss leaves of data directories whose nodes ran with
faults.c and FAULTS_POWER, and were killed: of each file what was synced, and by chance some of what
came after it, torn, with a piece of garbage at its end. A file that was never synced may be gone.
FAULTS_NOTES must be set as it was for the nodes.

With the SEED "packs", the packs lose all that was not synced, and the other files nothing."""
import os
import random
import sys


def synced_size(path):
    if 'FAULTS_NOTES' in os.environ and '/packs/' in path:
        return os.path.getsize('%s/%d-%s' % (os.environ['FAULTS_NOTES'], os.stat(path).st_ino, os.path.basename(path)))
    return int(os.getxattr(path, 'user.synced'))


def lose(path, chance):
    size = os.path.getsize(path)
    try:
        synced = min(synced_size(path), size)
    except OSError:
        synced = None
    if synced is None and chance.random() < 0.5:
        os.unlink(path)
        return 1
    kept = chance.randint(synced or 0, size) if chance.random() < 0.5 else synced or 0
    if kept == size:
        return 0
    os.truncate(path, kept)
    if chance.random() < 0.3:
        with open(path, 'ab') as file:  # blocks that were given to the file and never written
            file.write(bytes(chance.randrange(256) if chance.random() < 0.5 else 0
                             for _ in range(chance.randint(1, size - kept))))
    return 1


def lose_bodies(path):
    if '/packs/' not in path:
        return 0
    try:
        os.truncate(path, min(synced_size(path), os.path.getsize(path)))
    except OSError:
        os.unlink(path)
    return 1


def main():
    chance, lost = random.Random(sys.argv[1]), 0
    for directory in sys.argv[2:]:
        for root, _, names in os.walk(directory):
            for name in sorted(names):
                path = os.path.join(root, name)
                lost += lose_bodies(path) if sys.argv[1] == 'packs' else lose(path, chance)
    print('%d files lost something' % lost)


main()
