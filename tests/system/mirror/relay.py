"""relay.py [NAME=VALUE]... -- RECEIVER...: stands for ssh between the two sides of a mirror, and injects a fault.

count=FILE      writes the number of bytes that have crossed the link
victim=WHO      the fault kills the sender, the receiver or the link, corrupts a byte ("byte"),
                or sends SIGTERM to the receiver and leaves the link open ("term"). It comes
bytes=N         when the sender has sent N bytes, or
requests=N      when the receiver has written N times to its node after it has begun to write its journal, or
name=NAME       when the receiver, after that beginning, first asks its node for an entry of this name, or
confirm=1       when the receiver confirms a cut, before the sender learns of it.

Faults are placed by counting, not by time, so that they reach every step on machines of any speed. The
receiver's cluster must have no secret for `requests` and `name`."""
import contextlib
import os
import signal
import socket
import subprocess
import sys
import threading

FRAME_HEAD, CONFIRM, NEVER = 30, 12, 2**62
split = sys.argv.index('--')
settings, command = dict(word.split('=') for word in sys.argv[1:split]), sys.argv[split + 1:]
sender, broken = os.getppid(), threading.Event()
sent, answers, has_plan, requests = 0, b'', False, None


def start(function, *arguments):
    thread = threading.Thread(target=function, args=arguments, daemon=True)
    thread.start()
    return thread


def strike():
    broken.set()
    if settings['victim'] == 'term':
        receiver.terminate()
        return
    if settings['victim'] == 'sender':
        os.kill(sender, signal.SIGKILL)
    elif settings['victim'] == 'receiver':
        receiver.kill()
    receiver.stdin.close()


def copy(source, target, inspect):
    """`inspect` returns the bytes to pass on."""
    with contextlib.suppress(OSError):
        while data := os.read(source, 65536):
            data = memoryview(inspect(data))
            while data:
                data = data[os.write(target, data):]


def from_sender(data):
    global sent
    limit = int(settings.get('bytes', NEVER))
    crosses = sent < limit <= sent + len(data)
    sent += len(data)
    if crosses and settings['victim'] == 'byte':
        return data[:-1] + bytes([data[-1] ^ 1])
    if crosses:
        strike()
    return b'' if broken.is_set() else data


def has_confirmed():
    at = answers.find(b'\n') + 1
    while at and at + FRAME_HEAD <= len(answers):
        if answers[at] == CONFIRM:
            return True
        at += FRAME_HEAD + int.from_bytes(answers[at + 2:at + 6], 'little') + 8
    return False


def from_receiver(data):
    global answers
    answers += data
    if 'confirm' in settings and not broken.is_set() and has_confirmed():
        strike()
    return b'' if broken.is_set() else data


def to_node(data):
    global has_plan, requests
    has_plan = has_plan or b'/plan-' in data
    if requests is None and has_plan and b'.journal' in data:
        requests = 0
    if requests is not None:
        requests += 1
        if f'/{settings["name"]}'.encode() in data if 'name' in settings else requests == int(settings['requests']):
            strike()
    return data


def feed_receiver():
    copy(0, receiver.stdin.fileno(), from_sender)
    receiver.stdin.close()


def serve_node(listener, node):
    with listener.accept()[0] as client, socket.create_connection((node, 3001)) as server:
        for end in client, server:
            end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        start(copy, server.fileno(), client.fileno(), bytes)
        copy(client.fileno(), server.fileno(), to_node)


if 'requests' in settings or 'name' in settings:
    proxy, place = socket.create_server(('127.0.0.1', 0)), command.index('--node') + 1
    start(serve_node, proxy, command[place])
    command[place] = f'127.0.0.1:{proxy.getsockname()[1]}'
receiver = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0)
start(feed_receiver)
copy(receiver.stdout.fileno(), 1, from_receiver)
status = receiver.wait()
if 'count' in settings:
    with open(settings['count'], 'w', encoding='ascii') as file:
        file.write(str(sent + len(answers)))
os._exit(255 if status < 0 or broken.is_set() else status)
