"""The clusters, mounts and delayed links that large.py measures, and their CPU time."""

import json
import os
import subprocess
import time

S3_KEYS = {"AWS_ACCESS_KEY_ID": "GK000000000000000000000001", "AWS_SECRET_ACCESS_KEY": os.urandom(32).hex()}
os.environ.update(S3_KEYS)


def run(*command):
    words = [str(word) for word in command]
    return subprocess.run(words, check=True, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True).stdout


def wait_for(what, test):
    end = time.monotonic() + 120
    while not test():
        if time.monotonic() > end:
            raise SystemExit(f"never came true: {what}")
        time.sleep(0.1)


def read_text(path):
    with open(path) as file:
        return file.read()


class Link:
    """A network namespace whose round trip to this one takes `delay_ms` more."""

    def __init__(self, build, number, delay_ms):
        self.net = f"10.78.{number}"
        self.holder = subprocess.Popen(["unshare", "--net", "sleep", "infinity"])
        namespace = f"/proc/{self.holder.pid}/ns/net"
        wait_for("a namespace", lambda: os.readlink(namespace) != os.readlink("/proc/self/ns/net"))
        self.prefix = ["nsenter", f"--net={namespace}"]
        here, inner, outer = (f"{name}{number}" for name in ("here", "inner", "outer"))
        run("ip", "link", "add", here, "type", "veth", "peer", "name", inner)
        run("ip", "link", "add", outer, "type", "veth", "peer", "name", "eth0", "netns", self.holder.pid)
        for name in inner, outer:
            run("ip", "link", "set", name, "arp", "off", "up")
        run("ip", "link", "set", here, "up")
        run("ip", "addr", "add", f"{self.net}.254/24", "dev", here)
        for name in "lo", "eth0":
            run(*self.prefix, "ip", "link", "set", name, "up")
        for host in range(1, 5):
            run(*self.prefix, "ip", "addr", "add", f"{self.net}.{host}/24", "dev", "eth0")
        run(*self.prefix, "ip", "route", "add", "default", "via", f"{self.net}.254")
        with open("/proc/sys/net/ipv4/ip_forward", "w") as file:
            file.write("1")
        self.delay = subprocess.Popen([f"{build}/tests/bench/slow_link", inner, outer, str(max(500 * delay_ms, 1))])
        self.used_hosts = 0

    def next_host(self):
        self.used_hosts += 1
        return f"{self.net}.{self.used_hosts}"

    def stop(self):
        for process in self.delay, self.holder:
            process.kill()
            process.wait()


class Cluster:
    """Storage nodes of one build, with the options that users have. The first serves S3."""

    count = 0

    def __init__(self, build, work, nodes=3, has_secret=False):
        Cluster.count += 1
        self.build, self.directory, self.net = build, f"{work}/c{Cluster.count}", f"10.77.{Cluster.count}"
        self.nodes, self.mounts, self.secret, self.loops = [], {}, [], {}
        os.mkdir(self.directory)
        if has_secret:
            self.secret = ["--secret-file", f"{self.directory}/secret"]
            with open(os.open(self.secret[1], os.O_WRONLY | os.O_CREAT, 0o600), "w") as file:
                file.write(run(f"{build}/fs/cli/toystore", "secret"))
        self.s3_address = f"{self.net}.1:9000"
        for number in range(1, nodes + 1):
            options = ["--data", f"{self.directory}/n{number}", "--expect", str(nodes)]
            options += ["--s3", self.s3_address] if number == 1 else []
            self.nodes.append(self.spawn([], "toystored", self.add_host(number), *options))

    def add_host(self, number):
        run("ip", "addr", "add", f"{self.net}.{number}/32", "dev", "lo")
        return f"{self.net}.{number}"

    def spawn(self, prefix, program, host, *options):
        seed = [] if host == f"{self.net}.1" else ["--seed", f"{self.net}.1"]
        with open(f"{self.directory}-{host}.log", "w") as log:
            command = [*prefix, f"{self.build}/fs/{program}", *options, "--host", host, *seed, *self.secret]
            return subprocess.Popen(command, stdout=log, stderr=log)

    def command(self, node):
        return [f"{self.build}/fs/cli/toystore", "--node", f"{self.net}.{node}", *self.secret]

    def ask(self, *words):
        return run(*self.command(1), *words)

    def is_settled(self):
        reports = [subprocess.run([*self.command(node + 1), "status", "--json"], capture_output=True).stdout
                   for node in range(len(self.nodes))]
        statuses = [json.loads(report or "{}") for report in reports]
        return all(status.get("layout_members") == len(self.nodes) and status["live_layouts"] == 1
                   for status in statuses) and sum(status["partitions_led"] for status in statuses) == 1024

    def settle(self):
        wait_for("a settled cluster", self.is_settled)

    def mount(self, link=None):
        path = f"{self.directory}/m{len(self.mounts)}"
        host = link.next_host() if link else self.add_host(100 + len(self.mounts))
        os.mkdir(path)
        self.mounts[path] = self.spawn(link.prefix if link else [], "mount.toystore", host, path, "-f")
        wait_for(f"a mount at {path}", lambda: os.path.ismount(path))
        return path

    def find_loop(self, process):
        tasks = f"/proc/{process.pid}/task"
        for task in os.listdir(tasks):
            if read_text(f"{tasks}/{task}/wchan") in ("ep_poll", "do_epoll_wait"):
                self.loops[process] = f"{tasks}/{task}/schedstat"
        return process in self.loops

    def loop_us(self, process):
        """The CPU time of the thread that runs the process's event loop."""
        wait_for("an event loop", lambda: process in self.loops or self.find_loop(process))
        return int(read_text(self.loops[process]).split()[0]) / 1000

    def nodes_us(self):
        """The CPU time of all threads of all nodes."""
        return sum(time.clock_gettime_ns(~node.pid << 3 | 2) for node in self.nodes) / 1000

    def stop(self):
        for path in self.mounts:
            run("umount", "-l", path)
        for process in [*self.mounts.values(), *self.nodes]:
            process.kill()
            process.wait()
        run("rm", "-rf", self.directory)
