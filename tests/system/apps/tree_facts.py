"""tree_facts.py DIRECTORY: prints all that a copy of the directory must have kept, a path a
line: kind, mode, owner, date, links among the files there, holes, extended attributes, contents."""
import hashlib
import os
import stat
import sys

top = os.fsencode(sys.argv[1])
paths = [b'.']
for where, directories, files in os.walk(top):
    paths += [os.path.relpath(os.path.join(where, name), top) for name in directories + files]
paths.sort()

first_name = {}
for path in paths:
    full = os.path.join(top, path)
    status = os.lstat(full)
    facts = [f'{status.st_mode:o} {status.st_uid}:{status.st_gid} {status.st_mtime_ns}']
    for name in sorted(os.listxattr(full, follow_symlinks=False)):
        facts.append(f'{name}={os.getxattr(full, name, follow_symlinks=False).hex()[:64]}')
    if not stat.S_ISDIR(status.st_mode):
        facts.append(f'links {status.st_nlink}')
        first = first_name.setdefault(status.st_ino, path)
        if first != path:
            facts.append(f'is {os.fsdecode(first)!r}')
    if stat.S_ISREG(status.st_mode):
        with open(full, 'rb') as file:
            facts.append(f'{status.st_size} bytes {hashlib.sha1(file.read()).hexdigest()}')
        if status.st_blocks * 512 < status.st_size // 2:
            facts.append('holes')
    elif stat.S_ISLNK(status.st_mode):
        facts.append(f'to {os.readlink(full)!r}')
    elif stat.S_ISCHR(status.st_mode):
        facts.append(f'device {status.st_rdev}')
    print(ascii(path), ', '.join(facts))
