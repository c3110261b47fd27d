"""watch.py DIRECTORY HOW: prints "ready", then the names that inotify reports as created in DIRECTORY.
HOW says who adds the watch: `plain`, a `thread` that ends, or the parent of a `daemon`."""
import ctypes
import os
import struct
import sys
import threading

IN_CREATE = 0x100
directory, how = sys.argv[1:]
libc = ctypes.CDLL(None)
inotify = libc.inotify_init()


def add_watch():
    assert libc.inotify_add_watch(inotify, directory.encode(), IN_CREATE) > 0


if how == "thread":
    thread = threading.Thread(target=add_watch)
    thread.start()
    thread.join()
else:
    add_watch()
for _ in range(2 if how == "daemon" else 0):
    if os.fork():
        os._exit(0)
print("ready", flush=True)
while True:
    data = os.read(inotify, 65536)
    while data:
        size = struct.unpack("iIII", data[:16])[3]
        name, data = data[16 : 16 + size].rstrip(b"\0").decode(), data[16 + size :]
        print(name, flush=True)
        if name == "last":
            sys.exit()
