"""main.py WORK SECONDS SEED: the soak test. Start it through soak.sh, which provides the namespaces.

The cluster keeps its default snapshot settings. To cover another feature, add to one of three tables:

    workloads.WORKLOADS   changes files and records each operation in a journal
    faults.FAULTS         breaks something and repairs it; one fault is active at a time
    CHECKS                compares what the cluster returns with the journals (oracle.py)

While faults are active a request may fail, but it must never return wrong data. After the last fault
every request must succeed."""
import multiprocessing
import os
import random
import re
import sys
import threading
import time
import traceback

from checks import Backups, Holds, Mirror, Snapshots, Uploads, Workloads
from cluster import NODES, STRIPE, Cluster, Failure, say
from faults import inject_faults
from oracle import Oracle
from references import References, Space
from workloads import CODED, QUOTAS, WORKLOADS, run_workload

CHECKS = [Uploads, Workloads, Snapshots, Holds, Backups, Mirror, References, Space]
BRIEF_S = 120  # a shorter run detects dead nodes sooner and pauses less
FINISH_S = 180  # for the operations that are in progress at the end


class Soak:
    """The state that faults and checks share."""

    def __init__(self, work, seconds, seed):
        self.work, self.seconds, self.seed = work, seconds, seed
        self.brief = seconds < BRIEF_S
        self.cluster = Cluster(work, ["--probe-interval", "200"] if self.brief else [])
        self.oracle = Oracle(work, WORKLOADS)
        self.began = time.time()
        self.last_full_disk = 0  # when a disk was last full: holds yield to that
        self.outages = []  # [start, end]: most replicas were down, or lacked the writes of that time
        self.problems = []

    def random(self, purpose):
        return random.Random(f"{self.seed} {purpose}")

    def progress(self):
        return (time.time() - self.began) / self.seconds

    def problem(self, text):
        self.problems.append(text)
        print("FAIL:", text, flush=True)

    def guarded(self, name, action):
        try:
            action()
        except Failure as failure:
            self.problem(f"{name}: {failure}")
        except Exception as error:
            self.problem(f"{name}: {error!r}\n{traceback.format_exc()}")


def set_up(soak):
    cluster = soak.cluster
    cluster.bootstrap(NODES)
    if STRIPE:
        cluster.must("config", "stripe", STRIPE)
    cluster.wait_until_settled()
    for name in ("a", "b", "reader"):
        cluster.start_mount(name)
    for name in WORKLOADS:
        os.makedirs(f"{soak.work}/a/tree/{name}")
    if STRIPE:
        cluster.must("class", CODED, "coded")
    os.environ.update(re.findall(r"^(AWS_\w+)=(.*)$", cluster.must("key", "add", "soak").decode(), re.MULTILINE))
    for directory, size in QUOTAS.items():
        cluster.must("quota", directory, size)


def repeat_check(soak, check, stop):
    while not stop.wait(check.brief_interval_s if soak.brief else check.interval_s):
        soak.guarded(type(check).__name__, check.during_faults)


def run(soak):
    set_up(soak)
    soak.began = time.time()
    stop = multiprocessing.Event()
    # Processes, not threads: a fork for a command would flush their open files and take their errors.
    workers = {name: multiprocessing.Process(target=run_workload, args=(name, soak, stop), daemon=True)
               for name in WORKLOADS}
    checks = [check(soak) for check in CHECKS]
    threads = [threading.Thread(target=repeat_check, args=(soak, check, stop), daemon=True) for check in checks]
    for task in [*workers.values(), *threads]:
        task.start()
    inject_faults(soak)
    for check in checks:
        soak.guarded(type(check).__name__, check.before_stop)
    stop.set()
    for name, worker in workers.items():
        worker.join(FINISH_S)
        if worker.exitcode != 0:
            raise Failure(f"workload {name} did not finish (exit status {worker.exitcode})")
    for thread in threads:
        thread.join()
    soak.cluster.wait_until_settled()
    for check in checks:
        soak.guarded(type(check).__name__, check.after_faults)
        say(type(check).__name__, dict(check.counts))


def main():
    soak = Soak(sys.argv[1], float(sys.argv[2]), int(sys.argv[3]))
    soak.guarded("soak", lambda: run(soak))
    for name, status in soak.cluster.exited():
        soak.problem(f"{name} exited by itself with status {status}")
    say(f"{len(soak.problems)} problems; CPU time of nodes and mounts still running: {soak.cluster.usage()}")
    soak.cluster.kill_all()
    with open(f"{soak.work}/failures", "a", encoding="utf-8") as failures:
        failures.writelines(f"{problem}\n" for problem in soak.problems[:20])
    return 1 if soak.problems else 0


sys.exit(main())
