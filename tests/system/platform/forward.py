"""forward.py FROM TO PORT:PORT...: forwards TCP and UDP ports of address FROM to address TO."""
import select
import socket
import sys
import threading


def in_background(function, *arguments):
    threading.Thread(target=function, args=arguments, daemon=True).start()


def copy(source, target):
    try:
        while data := source.recv(65536):
            target.sendall(data)
        target.shutdown(socket.SHUT_WR)
    except OSError:
        target.close()


def forward_tcp(listener, target):
    while True:
        outer, _ = listener.accept()
        try:
            inner = socket.create_connection(target)
        except OSError:
            outer.close()
            continue
        print("connection to", target[1], flush=True)
        in_background(copy, outer, inner)
        in_background(copy, inner, outer)


def forward_udp(outer, target):
    inner_of = {}  # by sender, so that answers find their way back
    while True:
        ready, _, _ = select.select([outer, *inner_of.values()], [], [])
        if outer in ready:
            data, sender = outer.recvfrom(65536)
            if sender not in inner_of:
                inner_of[sender] = socket.socket(type=socket.SOCK_DGRAM)
            inner_of[sender].sendto(data, target)
        for sender, inner in inner_of.items():
            if inner in ready:
                outer.sendto(inner.recv(65536), sender)


outside, inside = sys.argv[1:3]
for pair in sys.argv[3:]:
    outer_port, inner_port = map(int, pair.split(":"))
    datagrams = socket.socket(type=socket.SOCK_DGRAM)
    datagrams.bind((outside, outer_port))
    in_background(forward_udp, datagrams, (inside, inner_port))
    in_background(forward_tcp, socket.create_server((outside, outer_port)), (inside, inner_port))
print("ready", flush=True)
threading.Event().wait()
