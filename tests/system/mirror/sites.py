"""Runs toystore mirror between the clusters of sites.sh, and compares what they have."""
import errno
import os
import re
import stat
import subprocess
import sys

import trees

WORK = sys.argv[1]
RELAY = os.path.dirname(os.path.abspath(__file__)) + '/relay.py'


def holes(path):
    found, size = [], os.stat(path).st_size
    with open(path, 'rb', buffering=0) as file:
        offset = 0
        while (offset := os.lseek(file.fileno(), offset, os.SEEK_HOLE)) < size:
            found.append(offset)
            try:
                offset = os.lseek(file.fileno(), offset, os.SEEK_DATA)
            except OSError as error:
                assert error.errno == errno.ENXIO
                break
            found.append(offset)
    return found


def facts(top):
    """Like trees.facts(), with access times, link counts, device numbers and the holes of large files."""
    top = os.fsencode(top)
    found = trees.facts(top)
    for path in found:
        status = os.lstat(top + b'/' + path)
        found[path] += f', read {status.st_atime_ns}, {status.st_nlink} links, device {status.st_rdev}'
        if stat.S_ISREG(status.st_mode) and status.st_size > 32768:
            found[path] += f', holes {holes(top + b"/" + path)}'
    return found


def expect_equal(expected, got, what):
    if expected != got:
        sys.exit(f'{what}:\n' + '\n'.join(trees.differences(expected, got)[:10]))


class Site:
    """One directory in one cluster."""

    def __init__(self, name, directory):
        self.name, self.directory = name, directory
        self.node = {'near': '127.0.0.2', 'far': '127.0.0.3'}[name]
        self.path = f'{WORK}/{name}/{directory}'
        self.state = f'{WORK}/{name}-{directory}.state'

    def command(self, *words):
        return ['toystore', '--node', self.node, *words]

    def run(self, *words):
        return subprocess.run(self.command(*words), check=True, capture_output=True, text=True).stdout

    def snapshots(self):
        """Returns (cut, state, name) for each snapshot of the directory's mirror."""
        found = re.findall(rf'(mirror-{self.directory}-\w+-\w+-(\w+)-\w+\.(\w+))', self.run('history'))
        assert len(found) <= 2, f'{self.name} has more than two snapshots: {found}'
        return [(cut, state, name) for name, cut, state in found]

    def store_times(self):
        """Makes the mount store the times of directories, which it otherwise does a little later."""
        for directory, _, _ in os.walk(self.path):
            descriptor = os.open(directory, os.O_RDONLY)
            os.fsync(descriptor)
            os.close(descriptor)

    def snapshot_path(self, name):
        return f'{WORK}/{self.name}/.toystore/at/{name}/{self.directory}'

    def cut(self, state):
        """Returns (cut, name) of the snapshot in this state, or None."""
        return next(((cut, name) for cut, found, name in self.snapshots() if found == state), None)


def mirror_command(source, target, *options, relay=None, own=()):
    """`options` are for the receiver, `own` for the sender, and `relay` for relay.py."""
    receiver = target.command('receive', target.directory, *options)
    between = [] if relay is None else [sys.executable, '-BS', RELAY, *relay, '--']
    return source.command('mirror', source.directory, '--state', source.state, *own, '--', *between, *receiver)


def mirror(source, target, *options, status=0, **how):
    """Runs the mirror, checks its exit status unless `status` is None, and returns the finished process. A receiver
    that outlives its sender shares the pipe for standard error, so it has ended by then too."""
    done = subprocess.run(mirror_command(source, target, *options, **how), stderr=subprocess.PIPE, check=False,
                          text=True, errors='replace', timeout=250)
    assert status in (None, done.returncode), f'status {done.returncode} instead of {status}: {done.stderr}'
    return done


def bytes_sent(source, target, *options, relay=(), **how):
    """Runs the mirror, and returns the bytes that crossed the link in both directions."""
    mirror(source, target, *options, relay=[f'count={WORK}/count', *relay], **how)
    with open(f'{WORK}/count', encoding='ascii') as file:
        return int(file.read())


def check_cut(source, target):
    """Checks that the receiver's confirmed cut, if any, equals the source's snapshot. Returns its facts."""
    confirmed = target.cut('received')
    if confirmed is None:
        return None
    names = [name for cut, _, name in source.snapshots() if cut == confirmed[0]]
    assert names, f'the source has no snapshot of the confirmed cut {confirmed}'
    expected = facts(source.snapshot_path(names[0]))
    expect_equal(expected, facts(target.snapshot_path(confirmed[1])), f'{confirmed[1]} differs from the source')
    return expected


def check_delivered(source, target):
    """Checks all that a successful run promises while nothing else writes."""
    assert [state for _, state, _ in source.snapshots()] == ['sent'], source.snapshots()
    assert [state for _, state, _ in target.snapshots()] == ['received'], target.snapshots()
    expected = check_cut(source, target)
    expect_equal(expected, facts(source.path), 'the cut is not the current source')
    expect_equal(expected, facts(target.path), "the receiver's directory is not its cut")
