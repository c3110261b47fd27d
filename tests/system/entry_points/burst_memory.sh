#!/usr/bin/env bash
# A node and a mount return the memory of a burst to the system, while they go on serving requests.
. "$(dirname "$0")/../lib.sh"
start_cluster 1
start_mount m --seed "$(host 1)" --host "$(host 9)"
head -c 30000 /dev/zero | tr '\0' x | ts 1 put large || die "put"

python3 - "${pid_of[1]}" "$(host 1):3001" "${pid_of[m]}" "$(mount_address m "$(host 9)")" <<'END' || fail "status $?"
import itertools, re, socket, sys, time

numbers = itertools.count(1 << 16)


class Process:
    def __init__(self, pid, address):
        host, port = address.split(":")
        self.pid, self.address = pid, (host, int(port))
        self.writer = socket.create_connection(self.address)
        self.readers = []
        self.before = self.mib()

    def mib(self):
        return int(re.search(r"RssAnon:\s*(\d+)", open(f"/proc/{self.pid}/status").read())[1]) >> 10

    def put(self):  # each new key leaves small objects, which keep malloc from shrinking its heap
        self.writer.sendall(b"\x94\x00\x01\xadCoordinatePut\x92\xa6k%d\xc4\x01v" % next(numbers))
        assert self.writer.recv(1000)

    def ask_without_reading(self):  # each connection holds up to 8 MiB of replies
        if not self.readers:
            self.readers = [socket.create_connection(self.address) for _ in range(16)]
        for reader in self.readers:
            reader.sendall(b"\x94\x00\x01\xadCoordinateGet\x91\xa5large" * 10)
        self.put()


def repeat_until(what, step, condition):
    end = time.monotonic() + 200
    while behind := [process for process in processes if not condition(process)]:
        if time.monotonic() > end:
            sys.exit(f"{what}: MiB before and now: {[(p.before, p.mib()) for p in processes]}")
        for process in behind:
            step(process)
        time.sleep(0.05)
    print(what, [process.mib() for process in processes], "MiB")


processes = [Process(*sys.argv[1:3]), Process(*sys.argv[3:5])]
repeat_until("in the burst", Process.ask_without_reading, lambda process: process.mib() > process.before + 80)
for process in processes:
    process.put()
    for reader in process.readers:
        reader.close()
repeat_until("after the burst", Process.put, lambda process: process.mib() < process.before + 24)
END
