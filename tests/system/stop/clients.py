"""The clients of the tests of an orderly stop:  clients.py HOST FLAGS COMMAND [ARGUMENT...]

They create the file FLAGS.ready once they are at work, and end when FLAGS.end appears.

    churn WAY...  Overwrites and deletes files with chunks, and ignores failures. A way is s3, http,
                  rpc, or a directory in a mount.
    remove DIR PID...
                  Writes files with chunks, and then deletes them or replaces them with small ones, by S3
                  and in the mount's directory DIR. Pauses the processes in the middle of that.
    transfer      Begins an upload and a download at each server, and completes them at the end.
"""

import http.client
import os
import signal
import socket
import sys
import threading
import time

from s3client import Client

host, flags, command = sys.argv[1:4]
CONTENT = os.urandom(100000)
LARGE = os.urandom(1 << 20) * 24  # more than the sockets buffer


class Refused(Exception):
    pass


def has_ended():
    return os.path.exists(flags + ".end")


def mark_ready():
    with open(flags + ".ready", "w"):
        pass


def s3(method, path, body=b""):
    if Client(host + ":9000").request(method, path, body=body).status >= 300:
        raise Refused


def web(method, path, body=None):
    connection = http.client.HTTPConnection(host, 8080, timeout=60)
    connection.request(method, path, body)
    if connection.getresponse().status >= 300:
        raise Refused


def rpc_delete(path):
    with socket.create_connection((host, 3001), timeout=60) as connection:
        connection.sendall(b"\x94\x00\x01\xb0CoordinateDelete\x91" + bytes([0xA0 + len(path)]) + path.encode())
        if b"\xa2OK" not in connection.recv(4096):
            raise Refused


def change(way, name):
    path = "/bucket/" + name
    if way in ("s3", "http"):
        send = s3 if way == "s3" else web
        send("PUT", path, CONTENT)
        send("PUT", path, CONTENT)
        send("DELETE", path)
    elif way == "rpc":
        s3("PUT", path, CONTENT)
        rpc_delete(path[1:])
    else:
        for _ in range(2):
            with open(f"{way}/{name}.new", "wb") as file:
                file.write(CONTENT)
            os.rename(f"{way}/{name}.new", f"{way}/{name}")
        os.unlink(f"{way}/{name}")


def churn(ways):
    rounds = [0] * (2 * len(ways))

    def work(index):
        while not has_ended():
            try:
                change(ways[index // 2], f"{os.getpid()}-{index}")
                rounds[index] += 1
            except (Refused, OSError, http.client.HTTPException):
                time.sleep(0.05)

    threads = [threading.Thread(target=work, args=(index,)) for index in range(len(rounds))]
    for thread in threads:
        thread.start()
    while min(rounds) < 3 and not has_ended():
        time.sleep(0.02)
    mark_ready()
    for thread in threads:
        thread.join()


def remove(directory, *pids):
    def replace_in_mount(name):
        with open(f"{directory}/{name}.new", "wb") as file:
            file.write(b"small")
        os.rename(f"{directory}/{name}.new", f"{directory}/{name}")

    ways = 4 * [lambda name: s3("DELETE", "/bucket/" + name), lambda name: s3("PUT", "/bucket/" + name, b"small"),
                lambda name: os.unlink(f"{directory}/{name}"), replace_in_mount]
    names = [[f"{index}-{number}" for number in range(40)] for index in range(len(ways))]
    for name in sum(names, []):
        s3("PUT", "/bucket/" + name, CONTENT[:40000])
    rounds = [0] * len(ways)

    def work(index):
        try:
            for name in names[index]:
                if not has_ended():
                    ways[index](name)
                    rounds[index] += 1
        except (Refused, OSError, http.client.HTTPException):
            pass

    threads = [threading.Thread(target=work, args=(index,)) for index in range(len(ways))]
    for thread in threads:
        thread.start()
    while sum(rounds) < 100 and not has_ended():
        time.sleep(0.001)
    for pid in pids:
        os.kill(int(pid), signal.SIGSTOP)
    mark_ready()
    for thread in threads:
        thread.join()


def transfer():
    s3("PUT", "/bucket/large", LARGE)
    uploads, downloads = [], []
    for port, client in ((9000, Client(host + ":9000")), (8080, Client(host + ":8080", anonymous=True))):
        target, headers, _ = client.sign("PUT", f"/bucket/uploaded-{port}", headers={"content-length": len(LARGE)})
        uploads.append(client.begin("PUT", target, headers))
        uploads[-1].send(LARGE[:-1000])
        downloads.append(client.begin("GET", *client.sign("GET", "/bucket/large")[:2]).getresponse())
    mark_ready()
    while not has_ended():
        time.sleep(0.02)
    for upload in uploads:
        upload.send(LARGE[-1000:])
        response = upload.getresponse()
        assert response.status < 300, response.read()
        assert response.headers["Connection"] == "close"
    for download in downloads:
        assert download.read() == LARGE


if command == "churn":
    churn(sys.argv[4:])
elif command == "remove":
    remove(*sys.argv[4:])
else:
    transfer()
