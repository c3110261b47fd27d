"""Clients and strangers for secret.sh:
get|hello HOST DIR [KEY]   by TLS, with the client's certificate in DIR; prints the answer
call HOST DIR METHOD WORD... the same of any method
relay HOST OWN FILE        passes port 3001 of OWN on to HOST, and notes in FILE what goes through
silent HOST COUNT COMMAND... opens so many silent connections. The command must succeed before they time out,
                           and the node must then close them all"""
import contextlib
import select
import socket
import ssl
import subprocess
import sys

what, host = sys.argv[1:3]


def dial():
    return socket.create_connection((host, 3001), timeout=20)


def is_served_beside_silent(count, command):
    """Returns whether the command ends while the middle one of `count` silent connections is still open. The node
    keeps the newest 512. If it served them in turn, that one would time out before the command is accepted."""
    connections = [dial() for _ in range(count)]
    subprocess.run(command, check=True)
    middle = select.poll()
    middle.register(connections[count // 2], select.POLLIN)
    is_open = not middle.poll(0)
    for connection in connections:
        with connection, contextlib.suppress(ConnectionResetError):
            if connection.recv(1):
                sys.exit("it is answered")
    return is_open


def text(word):
    return bytes([0xd9, len(word)]) + word.encode()


if what == "call":
    directory, method, *words = sys.argv[3:]
    context = ssl.create_default_context(cafile=f"{directory}/ca.crt")
    context.load_cert_chain(f"{directory}/client.crt", f"{directory}/client.key")
    with context.wrap_socket(dial(), server_hostname=host) as node:
        node.sendall(b"\x94\x00\x01" + text(method) + bytes([0x90 + len(words)]) + b"".join(map(text, words)))
        print(node.recv(65536))
elif what in ("get", "hello"):
    directory = sys.argv[3]
    context = ssl.create_default_context(cafile=f"{directory}/ca.crt")
    context.load_cert_chain(f"{directory}/client.crt", f"{directory}/client.key")
    for name in ("toystore", host):  # both stand in the certificate
        with context.wrap_socket(dial(), server_hostname=name) as node:
            if what == "get":
                node.sendall(b"\x94\x00\x01" + text("CoordinateGet") + b"\x91" + text(sys.argv[4]))
            else:
                node.sendall(b"\x94\x00\x01" + text("Hello") + b"\x90")
            answer = node.recv(65536)
    print(answer)
elif what == "relay":
    own, file = sys.argv[3:5]
    listener = socket.create_server((own, 3001))
    seen = open(file, "wb", buffering=0)
    while True:
        caller, _ = listener.accept()
        node = dial()
        ends = {caller: node, node: caller}
        while ends:
            for end in select.select(list(ends), [], [])[0]:
                data = end.recv(65536)
                seen.write(data)
                if data:
                    ends[end].sendall(data)
                else:
                    ends = {}
                    break
        caller.close()
        node.close()
elif what == "silent":
    # On a slow machine, the connections may time out first by chance.
    if not any(is_served_beside_silent(int(sys.argv[3]), sys.argv[4:]) for _ in range(10)):
        sys.exit("the command ends only after the silent connections have timed out")
