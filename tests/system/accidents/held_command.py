"""Runs a command, and holds back one of its changes while something else happens.

The command talks to its node through a relay. That opens a window at any step, however fast the command is, and needs
no knowledge of the keys that the command uses."""
import contextlib
import signal
import socket
import subprocess
import threading
import time
from collections.abc import Callable
from typing import Any

from cluster import COMMAND_TIMEOUT_S, Answer, Cluster
from common import Failure, Period, wait_for
from machines import Machine
from rpc_relay import OUTAGE, PORT, TYPE, relay

RELAY_HOST = "127.0.0.201"
PUT = 1  # TOYSTORE_PUT
HOLD_S = 10  # at most, because a call in the mount may have to wait for the command


class HeldCommand:
    def __init__(self, cluster: Cluster, asked: Machine, words: list[str], change: int) -> None:
        """Starts the command. Its change with the number `change`, from 1, will be held back; 0 holds none."""
        self.words, self.changes_left, self.start = words, change, time.monotonic()
        self.is_held, self.is_released = threading.Event(), threading.Event()
        self.was_signalled = False
        self.listener = socket.create_server((RELAY_HOST, PORT))
        threading.Thread(target=self.accept, args=(asked.host,), daemon=True).start()
        self.process = subprocess.Popen(
            cluster.command_line(asked, "--node", RELAY_HOST, *words), text=True, errors="replace",
            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE, env=cluster.environment,
            preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL))  # a background job ignores it

    def accept(self, node: str) -> None:
        with contextlib.suppress(OSError):  # the listener was closed
            while True:
                ends = self.listener.accept()[0], socket.create_connection((node, PORT))
                threading.Thread(target=self.forward, args=ends, daemon=True).start()

    def forward(self, client: socket.socket, node: socket.socket) -> None:
        with client, node, contextlib.suppress(OSError):
            relay(client, node, self.admits, OUTAGE)

    def admits(self, call: list[Any]) -> bool:
        if call[TYPE] == PUT:
            self.changes_left -= 1
            if self.changes_left == 0:
                self.is_held.set()
                self.is_released.wait(HOLD_S)
        return True

    def send_signal(self, number: signal.Signals) -> None:
        self.was_signalled = True
        self.process.send_signal(number)

    def finish(self, meanwhile: Callable[[], None]) -> Answer:
        """Calls `meanwhile` during the hold, unless the command makes fewer changes. Then waits for its end."""
        try:
            wait_for(f"toystore {' '.join(self.words)}", COMMAND_TIMEOUT_S,
                     lambda: self.is_held.is_set() or self.process.poll() is not None, 0.01)
            if self.is_held.is_set():
                meanwhile()
            self.is_released.set()
            output, errors = self.process.communicate(timeout=COMMAND_TIMEOUT_S)
        except subprocess.TimeoutExpired:
            raise Failure(f"toystore {' '.join(self.words)} has not ended in {COMMAND_TIMEOUT_S} s") from None
        finally:
            self.is_released.set()
            self.process.kill()
            self.listener.shutdown(socket.SHUT_RDWR)
            self.listener.close()
        if self.process.returncode < 0 and not self.was_signalled:
            raise Failure(f"toystore {' '.join(self.words)} has died of signal {-self.process.returncode}: {errors}")
        return Answer(self.process.returncode, output, errors, Period(self.start, time.monotonic()))
