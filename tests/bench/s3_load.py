"""s3_load.py ADDRESS SMALL LARGE MIB PID...: prints the CPU time of those processes per request, in
ms, for SMALL PUTs and GETs of 4 KiB, and for LARGE ones of MIB MiB. Checks every byte it reads."""

import concurrent.futures
import os
import sys
import time

from s3client import Client

address, small, large, mib, *pids = sys.argv[1:]
CONNECTIONS = 8


def cpu_ms():
    ticks = 0
    for pid in pids:
        with open(f"/proc/{pid}/stat") as file:
            ticks += sum(map(int, file.read().rpartition(")")[2].split()[11:13]))
    return ticks * 1000 / os.sysconf("SC_CLK_TCK")


def settle():
    """Waits for the third copy and other work that follows the responses; returns the CPU time."""
    before = cpu_ms()
    for _ in range(40):
        time.sleep(0.25)
        before, earlier = cpu_ms(), before
        if before - earlier <= 10:
            break
    return before


def run(method, bodies):
    def work(first):
        client = Client(address)
        for number in range(first, len(bodies), connections):
            body = bodies[number]
            path = f"/bench/{len(body)}/{number}"
            response = client.request(method, path, body=body if method == "PUT" else b"").expect(200)
            assert method == "PUT" or response.body == body

    connections = CONNECTIONS if len(bodies[0]) < 1 << 20 else 1
    before = settle()
    with concurrent.futures.ThreadPoolExecutor(connections) as pool:
        list(pool.map(work, range(connections)))
    return f"{(settle() - before) / len(bodies):.2f}"


Client(address).request("PUT", "/bench").expect(200)
costs = []
for count, size in (int(small), 4096), (int(large), int(mib) << 20):
    objects = [os.urandom(size) for _ in range(count)]  # distinct, since Garage deduplicates
    costs += [run("PUT", objects), run("GET", objects)]
print(*costs)
