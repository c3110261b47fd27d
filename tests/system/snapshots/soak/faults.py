"""The faults. Each function breaks something, waits, and repairs it before it returns."""
import contextlib
import os
import signal
import subprocess
import time

from cluster import HAS_WITNESS, NODES, SETTLE_S, STRIPE, Failure, mount_new_disk, say, wait_for
from workloads import CODED

WRITING_MOUNTS = ("a", "b")
FULL_DISKS_UNTIL = 0.4  # of the run; holds yield to a full disk, and are checked afterwards


def linger(soak, rand, longest_s):
    time.sleep(rand.uniform(0.05, 1) * (min(longest_s, 1) if soak.brief else longest_s))


def kill_node(soak, rand):
    node = rand.choice(soak.cluster.members)
    soak.cluster.stop(node)
    linger(soak, rand, 20)
    soak.cluster.start_node(node)


def pause_process(soak, rand):
    process = soak.cluster.processes[rand.choice([*soak.cluster.members, *WRITING_MOUNTS])]
    process.send_signal(signal.SIGSTOP)
    linger(soak, rand, 25)
    process.send_signal(signal.SIGCONT)


def kill_mount(soak, rand):
    name = rand.choice(WRITING_MOUNTS)
    soak.cluster.stop(name)
    soak.cluster.start_mount(name)


def kill_command(soak, rand):
    """Kills a put that has stored chunks, but has no end of its input. Its node may die with it."""
    cluster, node = soak.cluster, rand.choice(soak.cluster.members)
    command = cluster.command("put", f"{rand.choice([CODED, 'tree'])}/never-published", node=node)
    with subprocess.Popen(command, stdin=subprocess.PIPE, bufsize=0) as put:
        with contextlib.suppress(BrokenPipeError):
            put.stdin.write(rand.randbytes(8192) * (9 << 10))  # a command buffers 64 MiB
        put.kill()
    if rand.random() < 0.5:
        cluster.stop(node)
        cluster.start_node(node)


def restart_all_nodes(soak, rand):
    """The first node runs alone for a while, without a quorum for reading its settings."""
    cluster = soak.cluster
    how = rand.choice([signal.SIGKILL, signal.SIGTERM])
    soak.outages.append([time.time(), float("inf")])
    for node in cluster.members:
        cluster.stop(node, how)
    for node in rand.sample(cluster.members, len(cluster.members)):
        cluster.start_node(node)
        linger(soak, rand, 10)
    cluster.wait_until_settled()
    wait_for(SETTLE_S, lambda: all((cluster.report("status", node=node) or {}).get("hints") == 0
                                   for node in cluster.members), "hinted handoff")
    soak.outages[-1][1] = time.time()


def collect_tombstones(soak, _rand):
    soak.cluster.run("collect")


def set_wrong_clock(soak, rand):
    cluster, node = soak.cluster, rand.choice(soak.cluster.members)
    offset = f"{soak.work}/clock-offset"
    with open(offset, "w", encoding="ascii") as file:
        file.write(str(rand.choice([-86400, -7200, -90, 90, 7200, 86400])))
    cluster.stop(node, signal.SIGTERM)
    cluster.start_node(node, {"FAULTS_CLOCK": offset, "LD_PRELOAD": f"{os.environ['BUILD']}/tests/system/libfaults.so"})
    cluster.wait_until_settled()
    linger(soak, rand, 80)
    cluster.stop(node, signal.SIGTERM)
    cluster.start_node(node)


def fill_disk(soak, rand):
    if soak.progress() > FULL_DISKS_UNTIL:
        return
    node = rand.choice(soak.cluster.members)
    paths = rand.choice([[soak.cluster.data(node)], soak.cluster.disks(node)])
    soak.last_full_disk = float("inf")
    for path in paths:
        disk = os.statvfs(path)
        with open(f"{path}/.filler", "wb") as filler:
            os.posix_fallocate(filler.fileno(), 0, max(1, disk.f_bavail * disk.f_frsize - (8 << 20)))
    linger(soak, rand, 30)
    for path in paths:
        os.unlink(f"{path}/.filler")
    soak.last_full_disk = time.time()


def pull_disk(soak, rand):
    """The disk comes back, or a new one takes its place."""
    cluster, node = soak.cluster, rand.choice(soak.cluster.data_nodes())
    disk, shelf = rand.choice(cluster.disks(node)), f"{soak.work}/shelf"
    wait_for(SETTLE_S, lambda: os.path.exists(f"{disk}/DISK"), f"{node} to use {disk}")
    os.makedirs(shelf, exist_ok=True)
    subprocess.run(["mount", "--bind", disk, shelf], check=True)
    subprocess.run(["umount", "-l", disk], check=True)
    linger(soak, rand, 30)
    if os.listdir(disk):
        raise Failure(f"{node} has written to the mount point {disk}")
    if rand.random() < 0.5:
        subprocess.run(["mount", "--bind", shelf, disk], check=True)
    else:
        mount_new_disk(disk)
        with open(f"{disk}/NEW", "wb"):
            pass
    subprocess.run(["umount", "-l", shelf], check=True)
    wait_for(SETTLE_S, lambda: not os.path.exists(f"{disk}/NEW") and cluster.has_all_chunks(node),
             f"{node} to have the chunks of {disk} again")


def add_or_remove_node(soak, rand):
    cluster = soak.cluster
    if len(cluster.members) == NODES:
        cluster.add_node()
        return
    node = rand.choice(cluster.data_nodes())
    cluster.must("leave", node=node)
    cluster.members.remove(node)
    cluster.stop(node, signal.SIGTERM)
    cluster.discard_disk(node)


def replace_node(soak, rand):
    cluster, old = soak.cluster, rand.choice(soak.cluster.members)
    cluster.members.remove(old)
    cluster.stop(old)
    cluster.discard_disk(old)
    asked = cluster.members[0]
    cluster.must("replace", old, cluster.add_node(old in cluster.witnesses), "--force", node=asked)


def change_replication_factor(soak, rand):
    possible = [copies for copies in (2, 4) if STRIPE + copies - 1 <= len(soak.cluster.members)]
    soak.cluster.must("config", "copies", 2 if HAS_WITNESS else rand.choice(possible))
    linger(soak, rand, 10)
    soak.cluster.must("config", "copies", 3)


FAULTS = {  # function -> how often it occurs in one round
    kill_node: 4,
    pause_process: 4,
    kill_mount: 2,
    kill_command: 2,
    collect_tombstones: 2,
    restart_all_nodes: 1,
    set_wrong_clock: 1,
    fill_disk: 1,
    pull_disk: 2,
    add_or_remove_node: 1,
    replace_node: 1,
    change_replication_factor: 1,
}
ALWAYS = [kill_command, restart_all_nodes, pull_disk, add_or_remove_node]  # even the shortest run includes these


def inject_faults(soak):
    rand = soak.random("faults")
    required, drawn = list(ALWAYS), []
    while required or soak.progress() < 1:
        time.sleep(2 if soak.brief else rand.uniform(5, 20))
        if not drawn:
            drawn = [fault for fault, count in FAULTS.items() for _ in range(count)]
            rand.shuffle(drawn)
        fault = (required or drawn).pop(0)
        say(fault.__name__)
        fault(soak, rand)
        soak.cluster.wait_until_settled()
        if HAS_WITNESS:
            wait_for(SETTLE_S, soak.cluster.has_two_copies, "the second copy of new data")
        if soak.cluster.exited():
            return
