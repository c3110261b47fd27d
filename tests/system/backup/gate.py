"""gate.py FROM TO COUNT OPEN: forwards RPC connections from address FROM to the node at address TO.

Prints "ready" when it listens. Before the clients' packet number COUNT it prints "closed", and waits
until the file OPEN exists. This stops a client in the middle of its work, however fast it runs."""
import itertools
import os
import socket
import sys
import threading
import time

RPC_PORT = 3001
outside, inside, count, open_file = sys.argv[1:]
packets = itertools.count(1)


def copy(source, target, gated):
    target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    while data := source.recv(65536):
        if gated and next(packets) == int(count):
            print("closed", flush=True)
            while not os.path.exists(open_file):
                time.sleep(0.01)
        target.sendall(data)
    target.shutdown(socket.SHUT_WR)


listener = socket.create_server((outside, RPC_PORT))
print("ready", flush=True)
while True:
    client = listener.accept()[0]
    node = socket.create_connection((inside, RPC_PORT))
    for arguments in (client, node, True), (node, client, False):
        threading.Thread(target=copy, args=arguments, daemon=True).start()
