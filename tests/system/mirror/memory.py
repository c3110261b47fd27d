"""memory.py WORK: mirrors and compares a tree at two sizes, whose tables exceed the cache of the temporary file.

The tree has one large directory, more directories than the cache of nodes holds, and hard links. Long names make
the tables large: tables in memory would take over 600 bytes for each name."""
import io
import os
import subprocess
import sys
import tarfile

from peaks import measure
from sites import WORK, Site, mirror_command

SMALL, LARGE = 6000, 15000
GROWTH_MAX_MIB = 5
DIRECTORIES = 1100
source, target = Site('near', 'tree'), Site('far', 'tree')


def file_path(number):
    name = f'{number * 7919 % 100003:06}'.ljust(240, 'x')
    return f'all/deep/{number}/{name}' if number < DIRECTORIES else f'all/flat/{name}'


def add_files(first, end, directories=()):
    archive = io.BytesIO()
    with tarfile.open(fileobj=archive, mode='w') as tar:
        def add(path, kind, link=''):
            member = tarfile.TarInfo(f'tree/{path}')
            member.mode, member.type, member.linkname = 0o755, kind, link
            tar.addfile(member)
        for path in directories:
            add(path, tarfile.DIRTYPE)
        for number in range(first, end):
            add(file_path(number), tarfile.REGTYPE)
            if number % 200 == 0:
                add(f'links/{number}', tarfile.LNKTYPE, f'tree/{file_path(number)}')
    subprocess.run(source.command('restore', '-'), input=archive.getvalue(), check=True)


def run_mirror(*options):
    """Returns the peak memory of the sender and of the receiver."""
    command = mirror_command(source, target, *options)
    at = command.index('--')
    return [peak.memory for peak in measure(WORK, command[:at], command[at + 1:])[1:]]


def refuse_without_space():
    """Either side stops if it cannot write its temporary file."""
    command, missing = mirror_command(source, target), ['env', f'TMPDIR={WORK}/missing']
    sender, receiver = command[:command.index('--') + 1], command[command.index('--') + 1:]
    for words in [*missing, *sender, 'env', '-u', 'TMPDIR', *receiver], [*sender, *missing, *receiver]:
        done = subprocess.run(words, stderr=subprocess.PIPE, text=True, check=False)
        assert done.returncode == 1 and f'cannot use a temporary file in {WORK}/missing' in done.stderr, done


def repair():
    """Both sides have changed, and the source in directories that the receiver must look up under their new names."""
    target.run('rm', f'tree/{file_path(7)}')
    target.run('put', 'tree/local', 'text')
    os.rename(f'{source.path}/all/deep', f'{source.path}/moved')
    os.rename(f'{source.path}/moved/1', f'{source.path}/moved/{DIRECTORIES - 1}/1')
    peaks = run_mirror('--discard-changes')
    assert not os.path.exists(f'{target.path}/local')
    assert len(os.listdir(f'{target.path}/moved/7')) == len(os.listdir(f'{target.path}/moved/{DIRECTORIES - 1}/1')) == 1
    return peaks


def compare(size):
    """Returns the peak memory of a diff that lists all files of the mirror as added."""
    _, peak, _ = measure(WORK, target.command('diff', 'empty', 'tree'))
    with open(f'{WORK}/output', encoding='ascii') as output:
        paths = [line.split()[1].rstrip('/') for line in output]
    assert paths == sorted(paths) and sum(path.endswith('xxx') for path in paths) == size, 'diff lacks files'
    assert os.stat(f'{target.path}/links/{size - 200}').st_nlink == 2
    return peak.memory


def run_steps(size):
    peaks = [*map(max, run_mirror(), repair()), compare(size)]
    print(f'{size} files: ' + ', '.join(f'{peak:.1f}' for peak in peaks), 'MiB for sender, receiver and diff')
    return peaks


target.run('snapshot', 'empty')
add_files(0, SMALL, ['', 'links', 'all', 'all/flat', 'all/deep', *(f'all/deep/{n}' for n in range(DIRECTORIES))])
small_peaks = run_steps(SMALL)
os.rename(f'{source.path}/moved/{DIRECTORIES - 1}/1', f'{source.path}/moved/1')
os.rename(f'{source.path}/moved', f'{source.path}/all/deep')
add_files(SMALL, LARGE)
refuse_without_space()
if not all(0 < large <= small + GROWTH_MAX_MIB for small, large in zip(small_peaks, run_steps(LARGE))):
    sys.exit(f'the memory grows by over {GROWTH_MAX_MIB} MiB')
