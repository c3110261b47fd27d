"""soak.py WORK SEED RUNS: mirrors a tree under the soak test's workloads, while the sender, the receiver and the
link are killed at random. After each run, the receiver's confirmed cut must equal the source's snapshot."""
import os
import random
import sys
import threading
import types

import workloads
from sites import WORK, Site, check_cut, check_delivered, mirror

SEED, RUNS = sys.argv[2], int(sys.argv[3])
rng = random.Random(SEED)
source, target = Site('near', 'tree'), Site('far', 'tree')


def start_workloads(stop):
    soak = types.SimpleNamespace(work=WORK, brief=True, random=lambda name: random.Random(f'{SEED} {name}'))
    names = [name for name, (_, mount) in workloads.WORKLOADS.items() if mount]
    for mount in 'a', 'b':
        os.symlink('near', f'{WORK}/{mount}')
    for name in names:
        os.makedirs(f'{source.path}/{name}')
    for directory, size in workloads.QUOTAS.items():
        source.run('quota', directory, size)
    source.run('class', 'tree/image', '--snapshots', 'off')
    threads = [threading.Thread(target=workloads.run_workload, args=(name, soak, stop), daemon=True)
               for name in names]
    for thread in threads:
        thread.start()
    return threads


def random_fault(number):
    """Three runs have each victim, and five have each kind of place."""
    victim = ['sender', 'receiver', 'link'][number % 3]
    place = [f'bytes={int(2 ** rng.uniform(6, 21))}', 'confirm=1', f'requests={rng.randrange(1, 300)}',
             f'bytes={rng.randrange(200, 300000)}', f'requests={rng.randrange(1, 100)}'][number % 5]
    return [f'victim={victim}', place]


def main():
    stop, confirmed, killed = threading.Event(), set(), 0
    threads = start_workloads(stop)
    for number in range(RUNS):
        fault = random_fault(number)
        done = mirror(source, target, relay=fault, status=None)
        print(*fault, '->', done.returncode, flush=True)
        assert done.returncode in (0, 3, -9), done.stderr
        killed += done.returncode != 0
        if rng.random() < 0.3:
            os.unlink(source.state)
        if (cut := target.cut('received')) not in confirmed:
            confirmed.add(cut)
            check_cut(source, target)
    stop.set()
    for thread in threads:
        thread.join()
    source.store_times()
    mirror(source, target)
    check_delivered(source, target)
    assert killed > 0 and confirmed - {None}, 'no run was killed, or none has confirmed a cut'


main()
