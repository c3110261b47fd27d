"""Random directory trees, and all that a copy of one must keep. Shared by the backup tests."""
import hashlib
import os
import stat
import struct
import subprocess

# Few names, so that archives and existing trees collide often.
NAMES = [b'a', b'b', b'c', b'd', b'with space', 'é'.encode() + b'n' * 110, b'not\xfftext']
OLD_NS = 1_600_000_000 * 10**9  # every generated time is before this


def toystore(*arguments, **options):
    return subprocess.run(['toystore', '--node', os.environ['NODE'], *arguments],
                          capture_output=True, check=False, **options)


def paths_below(top):
    """Relative paths, each directory before its entries. Follows no link."""
    found = []
    for name in sorted(os.listdir(top)):
        found.append(name)
        if is_directory(top + b'/' + name):
            found += [name + b'/' + below for below in paths_below(top + b'/' + name)]
    return found


def is_directory(path):
    return os.path.isdir(path) and not os.path.islink(path)


def acl(rng):
    entries = [(1, 7, -1), (2, rng.randrange(8), rng.choice([1234, 4321])), (4, 5, -1),
               (16, rng.randrange(8), -1), (32, rng.randrange(8), -1)]
    return struct.pack('<I', 2) + b''.join(struct.pack('<HHi', *entry) for entry in entries)


def write_file(rng, path):
    with open(path, 'wb') as file:
        file.write(rng.randbytes(rng.choice([0, 1, 512, 3000, 40000, 300000])))
        if rng.random() < 0.15:
            file.truncate(3 << 20)
            if rng.random() < 0.5:
                file.seek(2 << 20)
                file.write(b'between holes')


def set_attributes(rng, path, inheritable=True):
    """Without `inheritable`, a directory passes nothing on: it has no default ACL and no setgid
    bit, and every user who may search it may also read it."""
    os.lchown(path, rng.choice([0, 1000, 70000]), rng.choice([0, 100]))
    if os.path.islink(path):
        return
    os.chmod(path, rng.choice([0o600, 0o644, 0o700, 0o755, 0o1777, 0o4711] + [0o2770] * inheritable))
    if not os.path.isdir(path) and not os.path.isfile(path):
        return
    if rng.random() < 0.3:
        os.setxattr(path, rng.choice([b'user.one', b'user.two']), rng.randbytes(rng.randrange(1, 20)))
    if rng.random() < 0.2:
        os.setxattr(path, 'system.posix_acl_access', acl(rng))
    if inheritable and os.path.isdir(path) and rng.random() < 0.2:
        os.setxattr(path, 'system.posix_acl_default', acl(rng))
    if not inheritable and os.path.isdir(path):
        mode = os.stat(path).st_mode
        os.chmod(path, mode | (mode & 0o111) << 2)
        if 'system.posix_acl_access' in os.listxattr(path):
            entries = bytearray(os.getxattr(path, 'system.posix_acl_access'))
            entries[6::8] = bytes(bits | (bits & 1) << 2 for bits in entries[6::8])
            os.setxattr(path, 'system.posix_acl_access', bytes(entries))


def set_time(rng, path):
    ns = rng.randrange(10**9, OLD_NS)
    os.utime(path, ns=(ns, ns), follow_symlinks=False)


def add_entry(rng, top, names=NAMES, inheritable=True):
    """Creates one random entry. No symbolic link leads out of `top`."""
    paths = paths_below(top)
    parent = rng.choice([b'.'] + [p for p in paths if is_directory(top + b'/' + p)])
    path = top + b'/' + parent + b'/' + rng.choice(names)
    files = [p for p in paths if not is_directory(top + b'/' + p) and not os.path.islink(top + b'/' + p)]
    kind = rng.choice(['file'] * 4 + ['directory'] * 4 + ['symlink'] * 2 + ['link'] * 2 + ['fifo'])
    if os.path.lexists(path):
        return
    if kind == 'link' and files:
        os.link(top + b'/' + rng.choice(files), path)
        return
    if kind == 'directory':
        os.mkdir(path)
    elif kind == 'symlink':
        # Not to its own directory: a member could then replace a link on its own path.
        target = rng.choice(names)
        up = os.path.basename(parent) not in (b'.', target) and rng.random() < 0.3
        os.symlink(b'../' * up + target, path)
    elif kind == 'fifo':
        os.mkfifo(path)
    else:
        write_file(rng, path)
    set_attributes(rng, path, inheritable)


def make_tree(rng, top, count, names=NAMES, inheritable=True):
    os.mkdir(top)
    for _ in range(count):
        add_entry(rng, top, names, inheritable)
    set_attributes(rng, top, inheritable)
    for path in paths_below(top) + [b'.']:
        set_time(rng, top + b'/' + path)


def facts(top, until_ns=2**63):
    """Maps each path to a description. Times from `until_ns` on are all equal."""
    found, first_names = {}, {}
    for path in [b'.'] + paths_below(top):
        full = top + b'/' + path
        status = os.lstat(full)
        time = status.st_mtime_ns if status.st_mtime_ns < until_ns else 'recent'
        words = [f'{status.st_mode:o} {status.st_uid}:{status.st_gid} {time}']
        for name in sorted(os.listxattr(full, follow_symlinks=False)):
            words.append(f'{name}={os.getxattr(full, name, follow_symlinks=False).hex()}')
        if not stat.S_ISDIR(status.st_mode):
            words.append(f'is {first_names.setdefault(status.st_ino, path)[-20:]}')
        if stat.S_ISREG(status.st_mode):
            with open(full, 'rb') as file:
                words.append(f'{status.st_size} bytes {hashlib.md5(file.read()).hexdigest()}')
        elif stat.S_ISLNK(status.st_mode):
            words.append(f'to {os.readlink(full)}')
        found[path] = ', '.join(words)
    return found


def differences(expected, got):
    return [f'{path}:\n  expected {expected.get(path)}\n  got      {got.get(path)}'
            for path in sorted(expected.keys() | got.keys()) if expected.get(path) != got.get(path)]
