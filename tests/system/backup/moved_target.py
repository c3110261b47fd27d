"""moved_target.py MOUNT: a restore fails if its directories are renamed or removed while it runs."""
import io
import os
import subprocess
import sys
import tarfile
import time
from collections.abc import Callable

mount = sys.argv[1]
TOYSTORE = ['toystore', '--node', os.environ['NODE']]
SIZE = 4 << 20  # more than a restore reads ahead


def make_archive(has_directories: bool) -> bytes:
    output = io.BytesIO()
    with tarfile.open(fileobj=output, mode='w') as tar:
        for name in 'a/', 'a/b/', 'a/b/early', 'a/c/', 'a/c/first', 'a/c/large', 'a/d/', 'a/d/late', 'z/', 'z/large':
            member = tarfile.TarInfo(name)
            member.type = tarfile.DIRTYPE if name.endswith('/') else tarfile.REGTYPE
            member.size = SIZE if name.endswith('large') else 0
            if has_directories or member.isreg():
                tar.addfile(member, io.BytesIO(bytes(member.size)))
    return output.getvalue()


def restore(target: str, change: Callable[[], object], has_directories: bool = True) -> tuple[int, str]:
    """Calls `change` while the restore is in the middle of a/c/large."""
    archive = make_archive(has_directories)
    with subprocess.Popen([*TOYSTORE, 'restore', '-', target], stdin=subprocess.PIPE, stderr=subprocess.PIPE) as run:
        assert run.stdin
        run.stdin.write(archive[:SIZE - 1000])
        run.stdin.flush()
        while not os.path.exists(f'{mount}/{target}/a/c/first'):
            assert run.poll() is None
            time.sleep(0.01)
        change()
        said = run.communicate(archive[SIZE - 1000:])[1].decode()
    return run.returncode, said


def names(missing: str, outcome: tuple[int, str]) -> None:
    assert outcome[0] == 1 and f' {missing}: was renamed or removed' in outcome[1], (missing, outcome)
    assert outcome[1].count('was renamed or removed') == 1, outcome


def rename(old: str, new: str) -> Callable[[], object]:
    return lambda: os.rename(f'{mount}/{old}', f'{mount}/{new}')


def remove(path: str) -> Callable[[], object]:
    return lambda: subprocess.run([*TOYSTORE, 'rm', '-r', '--no-snapshot', '--no-wait', path], check=True)


names('a', restore('split', rename('split/a', 'split/other')))
names('a/b', restore('removed', remove('removed/a/b')))
names('a/b', restore('implied', remove('implied/a/b'), has_directories=False))
names('top', restore('top', remove('top')))
names('above/target', restore('above/target', remove('above')))
assert restore('harmless', lambda: os.mkdir(f'{mount}/harmless/a/new')) == (0, '')
