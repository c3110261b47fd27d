"""live.py MOUNT SCRATCH: a backup of the current files survives changes made while it runs."""
import contextlib
import io
import itertools
import json
import os
import signal
import subprocess
import sys
import tarfile
import threading
import time

import trees
import tripwire

mount, scratch = os.fsencode(sys.argv[1]), os.fsencode(sys.argv[2])
SIZE = 48 << 20  # more than a backup reads ahead


def start(*arguments, node=os.environ['NODE']):
    return subprocess.Popen(['toystore', '--node', node, 'backup', '--live', *arguments],
                            stdout=subprocess.PIPE, stderr=subprocess.PIPE, bufsize=0)


def put(key, byte):
    assert trees.toystore('put', key, input=byte * SIZE).returncode == 0


def stored_chunks():
    return json.loads(trees.toystore('--json', 'check').stdout)['stored_chunks']


def overwrite(key, byte):
    """Returns when the old chunks are gone."""
    before, deadline = stored_chunks(), time.monotonic() + 120
    put(key, byte)
    while stored_chunks() > before:
        assert time.monotonic() < deadline, 'the old chunks stay'
        time.sleep(0.2)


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
    overwrite('pipe/image', b'B')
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
    overwrite('file/image', b'B')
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

    def move(number):
        places = top + b'/a/keep', top + b'/b/keep'
        time.sleep(0.02)
        os.rename(places[number % 2], places[1 - number % 2])

    with repeating(move):
        backup = start('-', 'moving', '--index', index)
        archive, said = backup.communicate()
    if backup.returncode == 0:
        restored(archive, b'moving.copy')
    else:
        assert b'was renamed each time' in said, said
    assert any(path.endswith(b'keep/f') for path in trees.paths_below(copy)), said


@contextlib.contextmanager
def repeating(*steps):
    """Calls each step with 0, 1, 2 and so on, in a thread of its own."""
    stop = threading.Event()

    def repeat(step):
        for number in itertools.takewhile(lambda _: not stop.is_set(), itertools.count()):
            step(number)

    threads = [threading.Thread(target=repeat, args=[step]) for step in steps]
    for thread in threads:
        thread.start()
    try:
        yield
    finally:
        stop.set()
        for thread in threads:
            thread.join()


def contents_of(archive):
    with tarfile.open(fileobj=io.BytesIO(archive)) as tar:
        return {tar.extractfile(member).read() for member in tar if member.isreg()}


def edited_and_away_for_a_while():
    """An increment has a changed file that was under another name just when it was to be read."""
    top, index = mount + b'/away', scratch + b'/away.index'
    os.makedirs(top + b'/m')
    write(b'away/m/edited', b'old')
    assert start(scratch + b'/away.tar', 'away', '--index', index).wait() == 0
    write(b'away/m/edited', b'new')
    for i in range(100):  # more than the backup looks up ahead
        write(b'away/a%d' % i, b'')
    put('away/a', b'A')
    put('away/zz', b'Z')
    backup = start('-', 'away', '--index', index)
    head = bytearray(backup.stdout.read(4096))
    os.rename(top + b'/m/edited', top + b'/m/aside')
    while b'ZZZZ' not in head[-65536:]:
        head += backup.stdout.read(65536)
    os.rename(top + b'/m/aside', top + b'/m/edited')
    rest, said = backup.communicate()
    assert backup.returncode == 0 and b'new' in contents_of(head + rest), said


def never_listed():
    """A file is in z whenever a pass lists a, and in a by the time that the pass lists z."""
    top = mount + b'/hiding'
    padding = [b'%s%d' % (letter, i) for letter in (b'b', b'n', b'zb') for i in range(50)]  # for the read-ahead
    for name in [b'a', b'm/halfway', b'z', b'zz/the-end'] + padding:
        os.makedirs(top + b'/' + name)
    write(b'hiding/z/f', b'precious')

    def move(source, target):
        with contextlib.suppress(FileNotFoundError):
            os.rename(b'%s/%s/f' % (top, source), b'%s/%s/f' % (top, target))

    actions = {b'halfway': lambda: move(b'z', b'a'), b'the-end': lambda: move(b'a', b'z')}
    with tripwire.relay(os.environ['NODE'], actions) as node:
        backup = start('-', 'hiding', node=node)
        archive, said = backup.communicate()
    assert b'precious' in contents_of(archive) or backup.returncode == 1 and b'/f: was renamed' in said, said


def moved_into_the_trash():
    """The nodes may delete the files of a removed tree before they are read."""
    put('doomed/tree/image', b'A')
    backup = start('-', 'doomed/tree')
    backup.stdout.read(4096)
    assert trees.toystore('rm', '-r', '--no-wait', 'doomed').returncode == 0
    said = backup.communicate()[1]
    assert backup.returncode == 1 and b'doomed/tree: was renamed or removed' in said, said


def busy_without_renames():
    """Files that are created, replaced and deleted all the time do not fail a backup."""
    top = mount + b'/busy'
    for i in range(60):
        os.makedirs(b'%s/d%d' % (top, i))

    def create(number):
        write(b'busy/d%d/new%d' % (number % 60, number), b'')
        time.sleep(0.1)

    def replace(number):
        write(b'busy/d1/temporary', b'%d' % number)
        os.rename(top + b'/d1/temporary', top + b'/d1/state')
        write(b'busy/d2/short-lived', b'')
        time.sleep(0.02)
        os.unlink(top + b'/d2/short-lived')

    with repeating(create, replace):
        backup = start('-', 'busy')
        said = backup.communicate()[1]
    assert backup.returncode == 0 and b'still changing' in said, said


for case in (overwritten_in_a_pipe, removed_in_a_pipe, overwritten_in_a_file, renamed_during_the_copy,
             renamed_all_the_time, edited_and_away_for_a_while, never_listed, busy_without_renames,
             moved_into_the_trash):
    case()
