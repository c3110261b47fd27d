"""Clients for the entry points: HTTP, the command line and MessagePack-RPC."""
import http.client
import socket
import struct
import subprocess
import urllib.parse

HTTP_PORT = 8080
RPC_PORT = 3001


def web(host, method, path, body=None, headers=None, query=""):
    """Returns status, headers and body. A body that is an iterator is sent in chunks."""
    connection = http.client.HTTPConnection(host, HTTP_PORT, timeout=60)
    try:
        connection.request(method, "/" + urllib.parse.quote(path) + query, body, headers or {})
        response = connection.getresponse()
        return response.status, response.headers, response.read()
    finally:
        connection.close()


def command(host, *words, data=b""):
    return subprocess.run(["toystore", "--node", f"{host}:{RPC_PORT}", *words], input=data,
                          capture_output=True, timeout=60, check=False)


def pack(value):
    if isinstance(value, bool):
        return b"\xc3" if value else b"\xc2"
    if isinstance(value, int):
        return b"\xcf" + struct.pack(">Q", value)
    if isinstance(value, str):
        return b"\xdb" + struct.pack(">I", len(value.encode())) + value.encode()
    if isinstance(value, bytes):
        return b"\xc6" + struct.pack(">I", len(value)) + value
    if isinstance(value, dict):
        return bytes([0x80 + len(value)]) + b"".join(pack(k) + pack(v) for k, v in value.items())
    return bytes([0x90 + len(value)]) + b"".join(map(pack, value))


def unpack(stream):
    def number(size):
        return int.from_bytes(stream.read(size), "big")

    tag = number(1)
    if tag < 0x80:
        return tag
    if tag < 0x90:
        return {unpack(stream): unpack(stream) for _ in range(tag - 0x80)}
    if tag < 0xa0:
        return [unpack(stream) for _ in range(tag - 0x90)]
    if tag < 0xc0:
        return stream.read(tag - 0xa0).decode()
    if 0xc4 <= tag <= 0xc6:
        return stream.read(number(1 << (tag - 0xc4)))
    if 0xcc <= tag <= 0xcf:
        return number(1 << (tag - 0xcc))
    if 0xd9 <= tag <= 0xdb:
        return stream.read(number(1 << (tag - 0xd9))).decode()
    return {0xc0: None, 0xc2: False, 0xc3: True}[tag]


def rpc(host, method, *params):
    """Returns the result, or for an error {"outcome": its status}."""
    with socket.create_connection((host, RPC_PORT), timeout=60) as connection:
        connection.sendall(b"\x94\x00\x01" + pack(method) + pack(params))
        _, _, error, result = unpack(connection.makefile("rb"))
    return {"outcome": error["status"]} if error else result
