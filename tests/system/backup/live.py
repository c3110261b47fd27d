"""live.py MOUNT SCRATCH: a backup of the current files survives changes made while it runs."""
import io
import os
import signal
import subprocess
import sys
import tarfile
import threading
import time

import trees

mount, scratch = os.fsencode(sys.argv[1]), os.fsencode(sys.argv[2])
SIZE = 48 << 20  # more than a backup reads ahead


def start(*arguments):
    return subprocess.Popen(['toystore', '--node', os.environ['NODE'], 'backup', '--live', *arguments],
                            stdout=subprocess.PIPE, stderr=subprocess.PIPE, bufsize=0)


def put(key, byte):
    """Deletes the old chunks at once, which a mount does only after some seconds."""
    assert trees.toystore('put', key, input=byte * SIZE).returncode == 0


def write(path, text):
    with open(mount + b'/' + path, 'wb') as file:
        file.write(text)


def restored(archive, key):
    result = trees.toystore('restore', '-', key, input=archive)
    assert result.returncode == 0, result.stderr
    return mount + b'/' + key


def copies(archive):
    with tarfile.open(fileobj=io.BytesIO(archive)) as tar:
        return [set(tar.extractfile(member).read()[::4096]) for member in tar if member.isreg()]


def overwritten_in_a_pipe():
    put('pipe/image', b'A')
    backup = start('-', 'pipe')
    head = backup.stdout.read(4096)
    put('pipe/image', b'B')
    rest, said = backup.communicate()
    assert backup.returncode == 0 and b'read again' in said, said
    assert copies(head + rest)[-1] == set(b'B')


def removed_in_a_pipe():
    backup = start('-', 'pipe')
    backup.stdout.read(4096)
    assert trees.toystore('rm', 'pipe/image').returncode == 0
    archive, said = backup.communicate()
    whole = archive.count(b'B') > SIZE - 4096  # if the chunks have outlasted the read
    assert backup.returncode == (0 if whole else 1), said


def overwritten_in_a_file():
    put('file/image', b'A')
    os.mkdir(scratch + b'/file')
    backup = start(scratch + b'/file/x.tar', 'file')
    while backup.poll() is None and not any(entry.stat().st_size for entry in os.scandir(scratch + b'/file')):
        time.sleep(0.001)
    backup.send_signal(signal.SIGSTOP)
    put('file/image', b'B')
    backup.send_signal(signal.SIGCONT)
    assert backup.wait() == 0, backup.stderr.read()
    with open(scratch + b'/file/x.tar', 'rb') as file:
        assert copies(file.read()) in ([set(b'A')], [set(b'B')])
    assert trees.toystore('restore', '--check', scratch + b'/file/x.tar').returncode == 0


def renamed_during_the_copy():
    """Every name changes while the backup is blocked, so some were copied already and some not."""
    top = mount + b'/renamed'
    for i in range(10):
        os.makedirs(b'%s/d%d' % (top, i))
        write(b'renamed/d%d/f' % i, b'%d' % i * 100000)
        write(b'renamed/f%d' % i, b'%d' % i * 100000)
    index = scratch + b'/renamed.index'
    backup = start('-', 'renamed', '--index', index)
    head = b''
    while len(head) < 1000000:
        head += backup.stdout.read(4096)
    for i in range(10):
        os.rename(b'%s/d%d' % (top, i), b'%s/e%d' % (top, i))
        os.rename(b'%s/f%d' % (top, i), b'%s/d%d' % (top, i))  # a file where a directory was
    rest, said = backup.communicate()
    assert backup.returncode == 0, said
    copy = restored(head + rest, b'renamed.copy')
    contents = lambda tree: trees.facts(tree, until_ns=0)
    assert not (found := trees.differences(contents(top), contents(copy))), found
    restored(start('-', 'renamed', '--index', index).communicate()[0], b'renamed.copy')
    assert not (found := trees.differences(contents(top), contents(copy))), found


def renamed_all_the_time():
    """An increment keeps a directory that never stays in one place, unless the backup fails."""
    top, index = mount + b'/moving', scratch + b'/moving.index'
    for name in [b'a/keep', b'b'] + [b'other%d' % i for i in range(20)]:
        os.makedirs(top + b'/' + name)
    write(b'moving/a/keep/f', b'precious')
    copy = restored(start('-', 'moving', '--index', index).communicate()[0], b'moving.copy')
    stop = threading.Event()

    def move():
        while not stop.wait(0.02):
            os.rename(top + b'/a/keep', top + b'/b/keep')
            stop.wait(0.02)
            os.rename(top + b'/b/keep', top + b'/a/keep')

    mover = threading.Thread(target=move)
    mover.start()
    backup = start('-', 'moving', '--index', index)
    archive, said = backup.communicate()
    stop.set()
    mover.join()
    if backup.returncode == 0:
        restored(archive, b'moving.copy')
    else:
        assert b'was renamed each time' in said, said
    assert any(path.endswith(b'keep/f') for path in trees.paths_below(copy)), said


for case in (overwritten_in_a_pipe, removed_in_a_pipe, overwritten_in_a_file, renamed_during_the_copy,
             renamed_all_the_time):
    case()
