"""put_stream.py NODE RELAY DIRECTORY: feeds `toystore put` by hand, and counts what has reached the node.

RELAY is a free address, and DIRECTORY is for temporary files.
"""
import json
import os
import re
import select
import socket
import struct
import subprocess
import sys
import termios
import threading
import time
from collections.abc import Callable
from pathlib import Path

PORT = 3001
MIB = 1 << 20
PATIENCE_S = 30
node, relay_host, directory = sys.argv[1:]
# Lines of text, so that a terminal passes them too.
DATA = b"".join(os.urandom(500).hex().encode() + b"\n" for _ in range(3200))


def toystore(*words: str) -> bytes:
    return subprocess.run(["toystore", "--node", node, *words], stdout=subprocess.PIPE, check=True).stdout


def chunks() -> int:
    return sum(disk["chunks"] for disk in json.loads(toystore("status", "--json"))["disks"])


def wait_for(what: str, condition: Callable[[], bool]) -> None:
    end = time.monotonic() + PATIENCE_S
    while not condition():
        assert time.monotonic() < end, "never came true: " + what
        time.sleep(0.05)


def start_put(key: str, source: int, host: str = node) -> subprocess.Popen[bytes]:
    """Takes over the descriptor."""
    put = subprocess.Popen(["toystore", "--node", host, "put", key], stdin=source, stderr=subprocess.PIPE)
    os.close(source)
    return put


def feed(sink: int, data: bytes) -> None:
    os.set_blocking(sink, False)
    rest = memoryview(data)
    while rest:
        assert select.select([], [sink], [], PATIENCE_S)[1], f"the producer stalls with {len(rest)} bytes left"
        rest = rest[os.write(sink, rest):]


def expect_stored(put: subprocess.Popen[bytes], key: str, data: bytes) -> None:
    said = put.communicate(timeout=PATIENCE_S)[1]
    assert put.returncode == 0, (key, put.returncode, said)
    assert toystore("get", key) == data, key + " has other content"


def expect_failure(put: subprocess.Popen[bytes], key: str, message: str) -> None:
    said = put.communicate(timeout=PATIENCE_S)[1].decode()
    assert put.returncode != 0 and re.search(message, said), (key, put.returncode, said)
    assert toystore("get", key) == b"old", key + " has changed"


class Relay:
    """Passes one connection to the node, in small pieces. All requests but the first wait for `is_open`."""

    def __init__(self) -> None:
        self.is_open = threading.Event()
        self.listener = socket.create_server((relay_host, PORT))
        self.listener.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 16384)
        threading.Thread(target=self.serve, daemon=True).start()

    def serve(self) -> None:
        with self.listener:
            self.client = self.listener.accept()[0]
        server = socket.create_connection((node, PORT))
        threading.Thread(target=self.copy, args=(server, self.client), daemon=True).start()
        server.sendall(self.client.recv(65536))
        self.is_open.wait()
        self.copy(self.client, server)

    @staticmethod
    def copy(source: socket.socket, sink: socket.socket) -> None:
        try:
            while data := source.recv(4096):
                sink.sendall(data)
            sink.shutdown(socket.SHUT_WR)
        except OSError:
            pass


# ---- inputs: each returns the descriptors of the command and of the producer ----

def nonblocking_pipe() -> tuple[int, int]:
    source, sink = os.pipe()
    os.set_blocking(source, False)
    return source, sink


def fifo() -> tuple[int, int]:
    os.mkfifo(directory + "/fifo")
    source = os.open(directory + "/fifo", os.O_RDONLY | os.O_NONBLOCK)
    os.set_blocking(source, True)
    return source, os.open(directory + "/fifo", os.O_WRONLY)


def tcp_socket() -> tuple[int, int]:
    with socket.create_server((relay_host, 0)) as listener:
        sink = socket.create_connection(listener.getsockname())
        return listener.accept()[0].detach(), sink.detach()


def terminal() -> tuple[int, int]:
    sink, source = os.openpty()
    modes = termios.tcgetattr(source)
    modes[3] &= ~termios.ECHO
    termios.tcsetattr(source, termios.TCSANOW, modes)
    return source, sink


def start_upload(key: str, ends: tuple[int, int], host: str = node) -> subprocess.Popen[bytes]:
    """Returns when every whole MiB of DATA is stored, with the input still open."""
    toystore("put", key, "old")
    before = chunks()
    put = start_put(key, ends[0], host)
    feed(ends[1], DATA)
    wait_for(key + ": the node has the chunks", lambda: chunks() >= before + len(DATA) // MIB)
    assert toystore("get", key) == b"old", key + " is visible too early"
    return put


def check_inputs() -> None:
    for make in os.pipe, nonblocking_pipe, fifo, tcp_socket, terminal:
        ends = make()
        put = start_upload(make.__name__, ends)
        if make is terminal:
            feed(ends[1], b"\x04")  # one Ctrl-D is enough
        else:
            os.close(ends[1])
        expect_stored(put, make.__name__, DATA)


def check_sizes() -> None:
    for size in 0, 1, MIB - 1, MIB, MIB + 1, 2 * MIB:
        source, sink = os.pipe()
        put = start_put(f"size{size}", source)
        feed(sink, DATA[:size])
        os.close(sink)
        expect_stored(put, f"size{size}", DATA[:size])


def check_silent_node() -> None:
    """The command holds two pieces of 1 MiB, and the pipe has the rest."""
    relay = Relay()
    source, sink = os.pipe()
    put = start_put("held", source, relay_host)
    feed(sink, DATA[:5 * MIB // 2])
    os.close(sink)
    relay.is_open.set()
    expect_stored(put, "held", DATA[:5 * MIB // 2])


def check_memory() -> None:
    """The link is slower than the producer, and buffers little, so the command always has something to send."""
    Path("/proc/sys/net/ipv4/tcp_wmem").write_text("4096 16384 65536")  # of the test's network namespace
    Relay().is_open.set()
    source, sink = os.pipe()
    put = start_put("long", source, relay_host)
    for _ in range(400 * MIB // len(DATA)):
        feed(sink, DATA)
    peak_kib = int(re.findall(r"VmHWM:\s*(\d+)", Path(f"/proc/{put.pid}/status").read_text())[0])
    is_sanitized = re.search("lib[at]san", Path(f"/proc/{put.pid}/maps").read_text())
    os.close(sink)
    assert put.wait(4 * PATIENCE_S) == 0
    assert is_sanitized or peak_kib < 256 << 10, f"the command takes {peak_kib} KiB"


def check_failures() -> None:
    relay = Relay()
    relay.is_open.set()
    put = start_upload("cut", os.pipe(), relay_host)
    relay.client.shutdown(socket.SHUT_RDWR)
    expect_failure(put, "cut", "(?s)nothing was stored.*the node closed the connection")

    ends = tcp_socket()
    put = start_upload("reset", ends)
    with socket.socket(fileno=ends[1]) as sink:
        sink.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    expect_failure(put, "reset", "standard input: Connection reset by peer")

    expect_failure(start_put("reset", os.pipe()[1]), "reset", "standard input: Bad file descriptor")
    expect_failure(start_put("reset", os.open("/", os.O_RDONLY)), "reset", "standard input: Is a directory")


for check in check_inputs, check_sizes, check_silent_node, check_failures, check_memory:
    check()
