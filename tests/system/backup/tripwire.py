"""A relay for RPC connections that acts at a chosen point of a command, however fast the command runs."""
import contextlib
import socket
import threading
from collections.abc import Callable, Iterator

RPC_PORT = 3001
Actions = dict[bytes, Callable[[], None]]


def forward(source: socket.socket, target: socket.socket, actions: Actions) -> None:
    target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    with contextlib.suppress(ConnectionError):
        while data := source.recv(65536):
            for text, action in actions.items():
                if text in data:
                    action()
            target.sendall(data)
        target.shutdown(socket.SHUT_WR)


def serve(listener: socket.socket, node: str, actions: Actions) -> None:
    with contextlib.suppress(OSError):
        while True:
            client = listener.accept()[0]
            server = socket.create_connection((node, RPC_PORT))
            for arguments in (client, server, actions), (server, client, {}):
                threading.Thread(target=forward, args=arguments, daemon=True).start()


@contextlib.contextmanager
def relay(node: str, actions: Actions) -> Iterator[str]:
    """Yields an address for --node. Calls an action before it forwards a request that contains its text."""
    with socket.create_server((node, 0)) as listener:
        threading.Thread(target=serve, args=(listener, node, actions), daemon=True).start()
        yield '%s:%d' % listener.getsockname()
