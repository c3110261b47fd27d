"""secret_handshake.py HOST WORK FILE: the client of secret_handshake.sh.

Begins a TLS handshake, makes the node load the secrets in FILE, and then sends the end of the handshake together
with a request. Prints "served" or "refused"."""
import contextlib
import os
import shutil
import socket
import ssl
import sys
import time

HOST, WORK, FILE = sys.argv[1:]
HANDSHAKE_LIMIT_S = 2.9  # just below CONNECT_TIMEOUT_MS, after which the node closes any unfinished handshake
REQUEST = b"\x94\x00\x01\xadCoordinateGet\x91\xa3key"


def count_reloads():
    with open(f"{WORK}/n1.log", encoding="utf-8") as log:
        return log.read().count("has changed")


def load_secrets(file):
    before, end = count_reloads(), time.monotonic() + 60
    os.rename(shutil.copy(file, f"{WORK}/next"), f"{WORK}/secret")
    while count_reloads() == before:
        if time.monotonic() > end:
            sys.exit("the node does not reload its secret file")
        time.sleep(0.01)


def complete(step, node, incoming, outgoing):
    """Repeats a TLS operation until it has had enough input. Its last output stays unsent."""
    while True:
        with contextlib.suppress(ssl.SSLWantReadError):
            return step()
        node.sendall(outgoing.read())
        data = node.recv(65536)
        if not data:
            raise ConnectionResetError
        incoming.write(data)


def get_during_reload():
    context = ssl.create_default_context(cafile=f"{WORK}/client/ca.crt")
    context.load_cert_chain(f"{WORK}/client/client.crt", f"{WORK}/client/client.key")
    buffers = ssl.MemoryBIO(), ssl.MemoryBIO()
    tls = context.wrap_bio(*buffers, server_hostname=HOST)
    with socket.create_connection((HOST, 3001), timeout=60) as node:
        complete(tls.do_handshake, node, *buffers)  # the node has not seen the client's certificate yet
        load_secrets(FILE)
        tls.write(REQUEST)
        try:
            reply = complete(tls.read, node, *buffers)
        except (ConnectionError, ssl.SSLError):
            return "refused"
    return "served" if b"the value" in reply else f"unexpected reply: {reply}"


# A refusal says nothing about the secret if the handshake may have timed out.
for _ in range(20):
    load_secrets(f"{WORK}/old")
    began = time.monotonic()
    outcome = get_during_reload()
    if outcome != "refused" or time.monotonic() - began < HANDSHAKE_LIMIT_S:
        print(outcome)
        sys.exit()
sys.exit("every handshake took too long")
