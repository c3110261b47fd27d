"""check_stores.py WORK [SECRET_FILE]: ends a test that has killed a process; see check_after_kills in lib.sh.

Starts the storage nodes again that the test has ended, and runs toystore check in every cluster. Exits with 1 if a
file is lost or has a wrong link count, or if a cluster cannot be checked. A killed writer may leave an unreachable
file, and a node that has just returned may lack copies.

A store without files must lose all its chunks. With TOYSTORE_LONG, every store is emptied first; that takes minutes,
because a killed mount has time to return."""
import atexit
import contextlib
import glob
import json
import os
import re
import subprocess
import sys
import time

WORK, SECRET_FILE = sys.argv[1], "".join(sys.argv[2:])
CHECK_S, FREE_S = 120, 900


def option(words, name):
    """Returns the last value of --NAME VALUE, --NAME=VALUE or -o NAME=VALUE."""
    found = re.findall(rf"(?:\0--{name}[\0=]|[\0,]{name}=)([^\0,]+)", "\0".join(words))
    return found[-1] if found else None


def is_storage_node(words):
    """Programs of the first protocol version (toystored_old) have no check."""
    program = os.path.basename(words[0])
    return re.match("toystored(?!_old)", program) or (program == "mount.toystore" and option(words, "data"))


def running_nodes():
    """Returns the command lines of the storage nodes by process id."""
    nodes = {}
    for pid in sorted(int(name) for name in os.listdir("/proc") if name.isdigit()):
        with contextlib.suppress(OSError), open(f"/proc/{pid}/cmdline", encoding="utf-8", errors="replace") as file:
            words = file.read().split("\0")[:-1]
            if words and is_storage_node(words):
                nodes[pid] = words
    return nodes


def restart_ended_nodes():
    """Skips those whose directory is gone, and those whose directory or address another node has taken."""
    def claims(words):
        return {option(words, "data"), (option(words, "host"), option(words, "rpc-port"))}
    taken = set().union(*map(claims, running_nodes().values()))
    for path in sorted(glob.glob(f"{WORK}/ended-process.*"), reverse=True):
        with open(path, encoding="utf-8", errors="replace") as file:
            within, *words = file.read().split("\0")[:-1]
        data = option(words, "data") if words and is_storage_node(words) else None
        if data is None or not os.path.exists(f"{data}/FORMAT") or claims(words) & taken:
            continue
        taken |= claims(words)
        if "toystored" not in os.path.basename(words[0]):
            words = ["toystored", "--data", data, "--host", option(words, "host") or "127.0.0.1"]
        with open(f"{WORK}/restarted.log", "ab") as log:
            node = subprocess.Popen([*within.split(), *words], stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        atexit.register(node.kill)


class Node:
    """Runs commands in the namespaces of a storage node."""

    def __init__(self, pid, words):
        self.enter = ["nsenter", f"--target={pid}", "--net", "--mount", f"--wd={WORK}"]
        secret = SECRET_FILE or option(words, "secret-file")
        self.secret = ["--secret-file", secret] if secret else []
        sockets = self.run_program("ss", "-ltnpH").stdout
        ports = [(int(port), host) for host, port in re.findall(rf"(\S+):(\d+) .*pid={pid},", sockets)]
        self.port, self.host = min(ports, default=(None, None))  # RPC has the lowest
        if self.host in ("0.0.0.0", "*", "[::]"):
            self.host = "127.0.0.1"

    def run_program(self, *words):
        return subprocess.run([*self.enter, *words], stdin=subprocess.DEVNULL, capture_output=True, text=True,
                              errors="replace", check=False)

    def run(self, *words):
        return self.run_program("timeout", str(CHECK_S), "toystore", *self.secret, f"--node={self.host}:{self.port}",
                                *words)

    def report(self, *words):
        done = self.run("--json", *words)
        try:
            return json.loads(done.stdout)
        except ValueError:
            return {"problem": done.stderr}


def delete_snapshots(node):
    """`history` fails if snapshots are off already. Any other failure leaves chunks, which the caller notices."""
    listed = node.run("--json", "history")
    for snapshot in json.loads(listed.stdout) if listed.returncode == 0 else []:
        for name in snapshot["names"]:
            node.run("snapshot", "--release", name)
    node.run("config", "history", "off")


def delete_everything(node):
    delete_snapshots(node)
    mount = f"{WORK}/emptying"
    os.makedirs(mount, exist_ok=True)
    node.run_program("mount.toystore", mount, "--seed", node.host, *node.secret)
    node.run_program("find", mount, *"-mindepth 1 -maxdepth 1 ! -name .toystore -exec rm -rf {} +".split())
    node.run_program("umount", mount)


def expect_no_chunks(node):
    """Repair gives names to unreachable files, which must then be deleted too."""
    end = time.time() + FREE_S
    while True:
        delete_everything(node)
        node.run("repair")
        report = node.report("check")
        if report.get("stored_chunks") == 0:
            return
        if time.time() > end:
            sys.exit(f"an emptied store keeps chunks: {report}")
        time.sleep(2)


def judge(node, report):
    if report["lost"] or report["unavailable"] or report["wrong_links"]:
        sys.exit(f"toystore check finds damage: {json.dumps(report)[:2000]}")
    if report["stored_chunks"] and (report["files"] == 0 or os.environ.get("TOYSTORE_LONG")):
        expect_no_chunks(node)


def main():
    restart_ended_nodes()
    end, checked, problems = time.time() + CHECK_S, set(), []
    while time.time() < end:
        problems = []
        for pid, words in running_nodes().items():
            node = Node(pid, words)
            is_helper = node.port is None and "toystored" not in words[0]  # a child process of a mount
            if is_helper or (node.host, node.port) in checked:
                continue
            report = node.report("check")
            if not report.get("complete") and not report.get("findings"):
                problems.append(f"{' '.join(words)}: {report['problem']}")
                continue
            checked.update((member["host"], member["rpc_port"]) for member in node.report("members"))
            checked.add((node.host, node.port))
            judge(node, report)
        if checked and not problems:
            return
        time.sleep(0.3)
    sys.exit(f"the store cannot be checked: {problems or 'no storage node is running'}")


main()
