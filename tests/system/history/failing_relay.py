"""failing_relay.py HOST NODE get|list TIME_US: relays RPC connections from HOST to NODE.

Gets or listings of any snapshot before TIME_US fail at once, as if too few replicas had answered.
"""
import contextlib
import os
import socket
import sys
import threading
from collections.abc import Iterator
from typing import Any

sys.dont_write_bytecode = True
sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), '..', 'lib'))
from register_load import pack, unpack  # noqa: E402

PORT = 3001
REQUEST_TYPES = {'get': 11, 'list': 12}  # TOYSTORE_GET_AT and TOYSTORE_LIST_AT
TYPE, OP = 0, 5  # among the parameters of Call
ERROR = {'status': 'UNAVAILABLE', 'message': 'too few replicas answered'}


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


def relay(client: socket.socket, node: socket.socket, request_type: int, time_us: int) -> None:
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
        if method == 'Call' and parameters[TYPE] == request_type and parameters[OP][1] < time_us:
            reply(b'\x94' + pack(1) + pack(message[1]) + pack(ERROR) + b'\xc0')
        else:
            node.sendall(raw)
    node.shutdown(socket.SHUT_RDWR)


def main(host: str, node: str, request: str, time_us: str) -> None:
    listener = socket.create_server((host, PORT))
    print('listening', flush=True)
    while True:
        ends = listener.accept()[0], socket.create_connection((node, PORT))
        threading.Thread(target=relay, args=(*ends, REQUEST_TYPES[request], int(time_us)), daemon=True).start()


if __name__ == '__main__':
    main(*sys.argv[1:])
