"""key_update.py HOST CA_FILE: the checks of key_update.sh.

Python's ssl module cannot update keys, so this calls OpenSSL."""

import ctypes
import ctypes.util
import random
import socket
import ssl
import struct
import sys

from s3client import Client

WAIT_S = 30  # less than the server's idle timeout
TLS_1_3 = 0x304
UPDATES = [(2000, 10, False), (2000, -1000, True), (4 << 20, -1000, False), (4 << 20, 2 << 20, True)]
host, trust = sys.argv[1], ssl.create_default_context(cafile=sys.argv[2])
openssl = ctypes.CDLL(ctypes.util.find_library("ssl"))
openssl.TLS_client_method.restype = openssl.SSL_CTX_new.restype = openssl.SSL_new.restype = ctypes.c_void_p
context = ctypes.c_void_p(openssl.SSL_CTX_new(ctypes.c_void_p(openssl.TLS_client_method())))


def put(client, path, body, update_at, asks_for_update):
    """Sends a KeyUpdate at this offset of the request, and returns the response's status."""
    target, headers, _ = client.sign("PUT", path, None, {"content-length": len(body)})
    lines = [f"PUT {target} HTTP/1.1", *(f"{name}: {value}" for name, value in headers.items()), "", ""]
    request = "\r\n".join(lines).encode() + body
    with socket.create_connection((host, int(client.address.split(":")[1]))) as link:
        for option in socket.SO_RCVTIMEO, socket.SO_SNDTIMEO:
            link.setsockopt(socket.SOL_SOCKET, option, struct.pack("ll", WAIT_S, 0))
        tls, reply = ctypes.c_void_p(openssl.SSL_new(context)), ctypes.create_string_buffer(4096)
        openssl.SSL_set_fd(tls, link.fileno())
        assert openssl.SSL_connect(tls) == 1 and openssl.SSL_version(tls) == TLS_1_3
        link.setsockopt(socket.IPPROTO_TCP, socket.TCP_CORK, 1)  # the rest must arrive with the update
        assert openssl.SSL_write(tls, request[:update_at], len(request[:update_at])) > 0
        assert openssl.SSL_key_update(tls, int(asks_for_update)) == 1
        assert openssl.SSL_write(tls, request[update_at:], len(request[update_at:])) > 0
        link.setsockopt(socket.IPPROTO_TCP, socket.TCP_CORK, 0)
        assert openssl.SSL_read(tls, reply, len(reply) - 1) > 0, f"no response to {path}"
        return int(reply.value.split()[1])


s3, web = Client(f"{host}:9000", tls=trust), Client(f"{host}:8001", anonymous=True, tls=trust)
s3.request("PUT", "/bucket").expect(200)
for name, client, status in ("s3", s3, 200), ("web", web, 201):
    for size, update_at, asks in UPDATES:
        body, path = random.Random(size).randbytes(size), f"/bucket/{name}-{size}-{update_at}"
        assert put(client, path, body, update_at, asks) == status, path
        assert client.request("GET", path).expect(200).body == body, path
