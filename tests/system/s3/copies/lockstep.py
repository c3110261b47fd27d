"""A proxy for the RPC connections of commands, which counts their requests and their serial waits.

It holds the replies back until every request has one. A *round* is one such exchange, so the number of rounds
depends on how many requests a command keeps in flight, and hardly on the speed of the machine."""

import collections
import contextlib
import select
import socket
import threading

RPC_PORT = 3001
CALL_TYPES = {0: "gets", 1: "puts", 5: "syncs"}
REPLY = 1
NUMBER_SIZES = {0xca: 4, 0xcb: 8, 0xcc: 1, 0xcd: 2, 0xce: 4, 0xcf: 8, 0xd0: 1, 0xd1: 2, 0xd2: 4, 0xd3: 8}
TEXT_SIZES = {0xc4: 1, 0xc5: 2, 0xc6: 4, 0xd9: 1, 0xda: 2, 0xdb: 4}
ARRAY_SIZES = {0xdc: 2, 0xdd: 4}


def unpack(data, at):
    """Returns the MessagePack value at `at`, and its end. Raises IndexError if it is incomplete."""
    first = data[at]
    width = NUMBER_SIZES.get(first) or TEXT_SIZES.get(first) or ARRAY_SIZES.get(first) or 0
    end = at + 1 + width
    value = int.from_bytes(data[at + 1:end], "big") if width else first
    if first in TEXT_SIZES or 0xa0 <= first < 0xc0:
        at, end = end, end + (value if width else first & 31)
        value = data[at:end]
    elif first in ARRAY_SIZES or 0x90 <= first < 0xa0:
        count, value = value if width else first & 15, []
        for _ in range(count):
            item, end = unpack(data, end)
            value.append(item)
    if end > len(data):
        raise IndexError
    return value, end


def take_frames(data):
    """Removes the complete frames from a bytearray, and returns them."""
    frames, at = [], 0
    try:
        while True:
            frame, at = unpack(data, at)
            frames.append(frame)
    except IndexError:
        del data[:at]
    return frames


class Lockstep:
    """Forwards the address `outside` to the node at `inside`."""

    def __init__(self, outside, inside):
        self.counts, self.inside = collections.Counter(), inside
        self.calls = []  # the kind and key of each request that is counted
        self.on_round = None  # is called with the counts, before the replies are delivered
        self.listener = socket.create_server((outside, RPC_PORT))
        threading.Thread(target=self.accept, daemon=True).start()

    def take_counts(self):
        counts, self.counts, self.calls = self.counts, collections.Counter(), []
        return counts

    def accept(self):
        while True:
            threading.Thread(target=self.serve, args=self.listener.accept()[:1], daemon=True).start()

    def count(self, request):
        _, _, method, parameters = request
        self.counts["requests"] += 1
        if method == b"Call":
            kind = CALL_TYPES.get(parameters[0], "others")
            self.counts[kind] += 1
            self.calls.append((kind, bytes(parameters[1])))

    def serve(self, client):
        requests, replies, held, unanswered = bytearray(), bytearray(), bytearray(), 0
        with contextlib.suppress(ConnectionError), client, socket.create_connection((self.inside, RPC_PORT)) as node:
            for connection in client, node:
                connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while True:
                source = select.select([client, node], [], [])[0][0]
                data = source.recv(1 << 20)
                if not data:
                    return
                if source is client:
                    node.sendall(data)
                    requests += data
                    for frame in take_frames(requests):
                        self.count(frame)
                        unanswered += 1
                    continue
                held += data
                replies += data
                unanswered -= sum(frame[0] == REPLY for frame in take_frames(replies))
                if unanswered == 0:
                    self.counts["rounds"] += 1
                    if self.on_round:
                        self.on_round(self.counts)
                    client.sendall(held)
                    held.clear()
