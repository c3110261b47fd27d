"""A relay for the RPC connections of a cluster without a secret, which can delay or refuse single requests."""
import contextlib
import socket
import threading
from collections.abc import Callable, Iterator
from typing import Any

from register_load import pack, unpack

PORT = 3001
TYPE, KEY, OP = 0, 1, 5  # among the parameters of Call
OUTAGE = {'status': 'UNAVAILABLE', 'message': 'too few replicas answered'}
CORRUPTION = {'status': 'IO', 'message': 'all copies are corrupt'}
Filter = Callable[[list[Any]], bool]


class Messages:
    """Yields each message of a connection, both decoded and as it was sent."""

    def __init__(self, source: socket.socket) -> None:
        source.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.stream = source.makefile('rb')
        self.raw = bytearray()

    def read(self, size: int) -> bytes:
        data = self.stream.read(size)
        self.raw += data
        return data

    def __iter__(self) -> Iterator[tuple[Any, bytes]]:
        with contextlib.suppress(OSError):
            while True:
                self.raw.clear()
                yield unpack(self), bytes(self.raw)


def relay(client: socket.socket, node: socket.socket, admits: Filter, error: dict[str, str]) -> None:
    lock = threading.Lock()

    def reply(message: bytes) -> None:
        with lock, contextlib.suppress(OSError):
            client.sendall(message)

    def copy_replies() -> None:
        for _, raw in Messages(node):
            reply(raw)

    threading.Thread(target=copy_replies, daemon=True).start()
    for message, raw in Messages(client):
        method, parameters = message[-2:]
        if method == 'Call' and not admits(parameters):
            reply(b'\x94' + pack(1) + pack(message[1]) + pack(error) + b'\xc0')
        else:
            node.sendall(raw)
    node.shutdown(socket.SHUT_RDWR)


def serve(host: str, node: str, admits: Filter, error: dict[str, str] = OUTAGE) -> None:
    """Relays from `host` to `node`. A Call waits for `admits`, and fails with `error` if that returns False."""
    listener = socket.create_server((host, PORT))
    print('listening', flush=True)
    while True:
        ends = listener.accept()[0], socket.create_connection((node, PORT))
        threading.Thread(target=relay, args=(*ends, admits, error), daemon=True).start()
