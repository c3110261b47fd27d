"""Backups and mirrors read a receiver's directory from its last confirmed cut, whatever state it is in.

near/photos is mirrored to far/site/photos. Copies of far are mirrored back to near/copy-*, or archived."""
import glob
import itertools
import os
import shutil
import stat
import subprocess
import tarfile

from sites import WORK, Site, mirror

NUMBERS = itertools.count()
DIRECTORIES = 12


def site(name, directory):
    result = Site(name, directory)
    result.state = f'{WORK}/{next(NUMBERS)}.state'
    return result


def write(path, text):
    os.makedirs(os.path.dirname(path), exist_ok=True)
    with open(path, 'w', encoding='ascii') as file:
        file.write(text)


def contents(top):
    """Maps each path to its text, or to None for a directory."""
    found = {}
    for directory, directories, files in os.walk(top):
        found.update((os.path.relpath(f'{directory}/{name}', top), None) for name in directories)
        for name in files:
            with open(f'{directory}/{name}', encoding='ascii') as file:
                found[os.path.relpath(file.name, top)] = file.read()
    return found


def below(directory, tree):
    return {directory: None, **{f'{directory}/{path}': text for path, text in tree.items()}}


def expect(got, expected, what):
    wrong = sorted(path for path in {*got, *expected} if got.get(path, 0) != expected.get(path, 0))
    assert not wrong, f'{what} differs at {wrong[:10]}'


def backup(directory, *options, status=0, archive=None):
    archive = archive or f'{WORK}/{next(NUMBERS)}.tar'
    done = subprocess.run(FAR.command('backup', archive, directory, *options), capture_output=True, text=True,
                          check=False)
    assert done.returncode == status, f'backup {directory} {options}: status {done.returncode}: {done.stderr}'
    return archive if status == 0 else done.stderr


def restored(archive):
    target = site('near', f'restored-{next(NUMBERS)}')
    target.run('restore', archive, target.directory)
    return contents(target.path)


class Chain:
    """A mirror of a directory of far."""

    def __init__(self, directory):
        self.source, self.target = site('far', directory), site('near', f'copy-{next(NUMBERS)}')

    def check(self, expected):
        mirror(self.source, self.target)
        expect(contents(self.target.path), expected, f'the mirror of {self.source.directory}')


def names(label):
    return [word for word in FAR.run('history').replace(',', ' ').split() if word.startswith(f'mirror-{label}-')]


def change(source, generation):
    """Renames each directory, and changes a file in it without changing its size or time."""
    for number, name in enumerate(sorted(glob.glob(f'{source.path}/d*'))):
        times = os.stat(f'{name}/file')
        write(f'{name}/file', f'{generation}')
        os.utime(f'{name}/file', ns=(times.st_atime_ns, times.st_mtime_ns))
        os.rename(name, f'{source.path}/d{number:02}-{generation}')
    return contents(source.path)


def interrupt(source, target):
    """Kills the receiver when it has moved a few of the directories into place."""
    wanted = sorted(name for name in os.listdir(source.path) if name.startswith('d'))
    mirror(source, target, relay=['victim=receiver', f'name={wanted[2]}'], status=3)
    assert os.path.exists(f'{target.path}/{wanted[0]}') and not os.path.exists(f'{target.path}/{wanted[-1]}')


def populate(source):
    for number in range(DIRECTORIES):
        write(f'{source.path}/d{number:02}/file', '0')
    write(f'{source.path}/album/cover', 'cover')
    return contents(source.path)


FAR = site('far', 'site')
A, B = site('near', 'photos'), site('far', 'site/photos')
write(f'{FAR.path}/own', 'own')
os.mkdir(f'{FAR.path}/.toystore-mirror-00000001')  # only a receiver can make a real one
OWN = contents(FAR.path)
first = populate(A)
os.chmod(A.path, 0o750)

print('no confirmed cut')
mirror(A, B, relay=['victim=link', 'bytes=150'], status=3)
assert stat.S_IMODE(os.stat(B.path).st_mode) & ~0o750 == 0, 'the directory is more open than its source'
interrupt(A, B)
around = Chain('site')
around.check({**OWN, 'photos': None})
expect(restored(backup('site')), {**OWN, 'photos': None}, 'a backup during the first run')
assert 'No such file' in backup('site/photos/album', status=1)

print('a cut that is half applied')
mirror(A, B)
os.mkdir(f'{WORK}/week')
backup('site', '--index', f'{WORK}/index', archive=f'{WORK}/week/1.tar')
FAR.run('snapshot', 'settled')
second = change(A, 1)
interrupt(A, B)
FAR.run('snapshot', 'unsettled')
itself, inside = Chain('site/photos'), Chain('site/photos/d00')
around.check({**OWN, **below('photos', first)})
itself.check(first)
inside.check({'file': '0'})
for options in [], ['--live'], ['--at', 'unsettled']:
    expect(restored(backup('site', *options)), {**OWN, **below('photos', first)}, f'backup {options}')
expect(restored(backup('site/photos/d00')), {'file': '0'}, 'a backup inside the receiver')
backup('site', '--index', f'{WORK}/index', archive=f'{WORK}/week/2.tar')
with tarfile.open(f'{WORK}/week/2.tar') as members:
    assert not [member for member in members if member.name.startswith('photos/')], 'the cut has not changed'

print('renamed')
os.rename(B.path, f'{FAR.path}/pictures')
around.check({**OWN, **below('pictures', first)})
expect(restored(backup('site/pictures/album')), {'cover': 'cover'}, 'a backup inside the renamed receiver')
expect(restored(backup('site/pictures')), first, 'a backup of the renamed receiver')
os.rename(f'{FAR.path}/pictures', B.path)

print('the next cut is confirmed while a backup reads the last one, and a mirror is sending it')
write(f'{FAR.path}/ballast', 'x' * 4_000_000)
mirror(around.source, around.target, relay=['victim=link', 'bytes=100000'], status=3)
write(f'{FAR.path}/ballast', 'y' * 4_000_000)
os.mkfifo(f'{WORK}/pipe')
with subprocess.Popen(FAR.command('backup', f'{WORK}/pipe', 'site')) as slow, open(f'{WORK}/pipe', 'rb') as pipe:
    head = pipe.read(512)
    mirror(A, B)
    with open(f'{WORK}/slow.tar', 'wb') as archive:
        archive.write(head)
        shutil.copyfileobj(pipe, archive)
assert slow.returncode == 0, 'the backup has lost the cut'
expect(restored(f'{WORK}/slow.tar'), {**OWN, 'ballast': 'y' * 4_000_000, **below('photos', first)}, 'the slow backup')
os.remove(f'{FAR.path}/ballast')
around.check({**OWN, **below('photos', second)})
itself.check(second)
assert sorted(name.split('.')[1] for name in names('site')) == ['part', 'sent'], names('site')
backup('site', '--index', f'{WORK}/index', archive=f'{WORK}/week/3.tar')
expect(restored(f'{WORK}/week'), {**OWN, **below('photos', second)}, 'the incremental backups')

print('snapshots whose cut is gone')
expect(restored(backup('site', '--at', 'settled')), {**OWN, **below('photos', first)}, 'an old snapshot')
assert 'a mirror was being applied' in backup('site', '--at', 'unsettled', status=1)
assert 'a mirror was being applied' in backup('site/photos/album', '--at', 'unsettled', status=1)

print('several and nested receivers, and a hard link that leaves one')
other, outer, inner = site('near', 'other'), site('far', 'site/other'), site('far', 'site/other/new/inner')
write(f'{other.path}/linked', 'cut')
mirror(other, outer)
os.link(f'{outer.path}/linked', f'{FAR.path}/linked')
write(f'{FAR.path}/linked', 'now')
nested = site('near', 'nested')
tree = populate(nested)
mirror(nested, inner)
write(f'{outer.path}/new/local', 'local')
change(nested, 1)
interrupt(nested, inner)
others = {**OWN, 'linked': 'now', **below('other', {'linked': 'cut', **below('new', below('inner', tree))})}
around.check({**others, **below('photos', second)})
expect(restored(backup('site')), {**others, **below('photos', second)}, 'a backup of nested receivers')

print('a file that moves has its new mode when it arrives')
os.chmod(f'{A.path}/album/cover', 0o600)
os.rename(f'{A.path}/album', f'{A.path}/book')
os.mkdir(f'{A.path}/last')
mirror(A, B, relay=['victim=receiver', 'name=last'], status=3)
assert stat.S_IMODE(os.stat(f'{B.path}/book/cover').st_mode) == 0o600, 'the file is more open than its source'
mirror(A, B)
second = contents(A.path)

print('missing parents are no more open than their own parent')
os.mkdir(f'{WORK}/far/private', 0o700)
subprocess.run(['setfacl', '-d', '-m', 'u::rwx,g::---,o::---', f'{WORK}/far/private'], check=True)
deep = site('far', 'private/new/deep')
mirror(site('near', 'other'), deep)
assert os.stat(f'{WORK}/far/private/new').st_mode & 0o077 == 0, 'a new parent is open'

print('a receiver of protocol version 5, which has only the name of its snapshot')
write(f'{WORK}/far/photos/file', 'cut')
FAR.run('snapshot', A.cut('sent')[1].replace(A.cut('sent')[0], '00000001').replace('.sent', '.received'))
write(f'{WORK}/far/photos/file', 'now')
os.rename(f'{WORK}/far/photos', f'{WORK}/far/older')
expect(restored(backup('older')), {'file': 'cut'}, 'a backup of an older receiver')

print('promoted')
change(A, 2)
interrupt(A, B)
B.run('receive', B.directory, '--promote')
write(f'{B.path}/book/new', 'new')
second['book/new'] = 'new'
around.check({**others, **below('photos', second)})
expect(restored(backup('site/photos')), second, 'a backup after the promotion')

print('a half-applied directory whose cut was released')
for name in names('inner') + names('other'):
    FAR.run('snapshot', '--release', name)
assert 'a mirror was being applied' in backup(inner.directory, status=1)
assert 'a mirror was being applied' in mirror(inner, site('near', 'refused'), status=1).stderr
