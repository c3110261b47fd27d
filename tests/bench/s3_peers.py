"""s3_peers.py ADDRESS OBJECTS DIRECTORY PID: loads the empty S3 server with that process id, and prints a
line "FIGURE ROW" for each row of s3_peers. DIRECTORY is for temporary files.

wrk sends presigned requests, so the client computes no digest. It has 16 connections, or 4 for listings
and for objects of 16 MiB. Bodies are random and distinct. A row other than PUT ends after ROW_SECONDS."""

import os
import subprocess
import sys
import time

from s3client import Client

ROW_SECONDS = 2
MANY, FEW = 16, 4
SMALL, MEDIUM, LARGE = 4 << 10, 256 << 10, 16 << 20
LARGE_MIB = LARGE >> 20
SCRIPT = os.path.join(os.path.dirname(__file__), "s3_peers.lua")

address, objects, directory, pid = sys.argv[1:]
client = Client(address)


def cpu_us():
    with open(f"/proc/{pid}/stat") as file:
        ticks = sum(map(int, file.read().rpartition(")")[2].split()[11:13]))
    return ticks * 1e6 / os.sysconf("SC_CLK_TCK")


def create_bucket():
    """A server may listen before it can serve."""
    end = time.monotonic() + 30
    while (response := client.request("PUT", "/bench")).status == 503 and time.monotonic() < end:
        time.sleep(0.1)
    response.expect(200)


def load(method, targets, connections, size=0):
    """Returns the requests per second. `size` is that of each body that is sent."""
    path = os.path.join(directory, "targets")
    with open(path, "w") as file:
        file.writelines(target + "\n" for target in targets)
    seconds = 3600 if method == "PUT" else ROW_SECONDS
    output = subprocess.run(["wrk", "-t1", f"-c{connections}", "-d600", "--timeout", "60", "-s", SCRIPT,
                             f"http://{address}", "--", path, method, str(size), str(seconds)],
                            stdout=subprocess.PIPE, text=True).stdout
    rates = [line.split()[1] for line in output.splitlines() if line.startswith("rate ")]
    if not rates:
        sys.exit(f"the {method} requests failed or did not finish: {output}")
    return float(rates[0])


def load_keys(method, keys, connections, size=0):
    return load(method, [client.presign(method, f"/bench/{key}", expires=3600) for key in keys], connections, size)


def listing_of_ten(number):
    return client.presign("GET", "/bench", {"list-type": 2, "prefix": f"s{number:07}"})


def report(row, figure):
    print(round(figure), row)


def main():
    count = int(objects)
    small, medium, large = ([f"{letter}{i:08}" for i in range(max(count // share, FEW))]
                            for letter, share in (("s", 1), ("m", 10), ("l", 250)))
    create_bucket()
    report("PUT 4 KiB, per second", load_keys("PUT", small, MANY, SMALL))
    report("GET 4 KiB, per second", load_keys("GET", small, MANY))
    report("GET 4 KiB of one key, per second", load_keys("GET", small[:1] * count, MANY))
    assert client.send("GET", listing_of_ten(1)).expect(200).texts("Key") == small[10:20]
    report("List 10 keys by prefix, per second", load("GET", [listing_of_ten(i) for i in range(count // 10)], FEW))
    report("PUT 256 KiB, per second", load_keys("PUT", medium, MANY, MEDIUM))
    report("GET 256 KiB, per second", load_keys("GET", medium, MANY))
    before_us = cpu_us()
    report("PUT 16 MiB, MiB/s", LARGE_MIB * load_keys("PUT", large, FEW, LARGE))
    upload_us = cpu_us() - before_us
    report("GET 16 MiB, MiB/s", LARGE_MIB * load_keys("GET", large, FEW))
    assert len(client.request("GET", f"/bench/{large[-1]}").expect(200).body) == LARGE
    report("DELETE, per second", load_keys("DELETE", small[:count // 2], MANY))
    report("CPU time of PUT 16 MiB, us per MiB", upload_us / len(large) / LARGE_MIB)


main()
