"""A slow link that all nodes of a test share. Clients reach the nodes at full speed."""

import contextlib
import re
import subprocess

RPC_PORT = 3001


def tc(line):
    return subprocess.run(["tc", *line.split()], check=True, stdout=subprocess.PIPE, text=True).stdout


@contextlib.contextmanager
def slow_link(mbit):
    """Yields a function that returns the bytes that the link has carried."""
    subprocess.run(["ip", "link", "set", "lo", "mtu", "9000"], check=True)
    tc("qdisc add dev lo root handle 1: htb default 1")
    try:
        tc("class add dev lo parent 1: classid 1:1 htb rate 10gbit quantum 60000")
        tc(f"class add dev lo parent 1: classid 1:2 htb rate {mbit}mbit burst 128k quantum 60000")
        tc(f"qdisc add dev lo parent 1:2 tbf rate {mbit}mbit burst 128k latency 20ms")
        for end in "sport", "dport":
            tc(f"filter add dev lo parent 1: protocol ip u32 match ip {end} {RPC_PORT} 0xffff flowid 1:2")
        yield lambda: int(re.search(r"tbf.*\n Sent (\d+)", tc("-s qdisc show dev lo"))[1])
    finally:
        tc("qdisc del dev lo root")
