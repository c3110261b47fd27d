"""against_tar.py MOUNT SCRATCH FIRST_SEED COUNT: restore gives the tree and the verdict of GNU tar.

Each seed archives a random tree with one of several writers. The member list may be shuffled, have
gaps and repetitions, and lead through symbolic links. The target is empty or has a tree of its own."""
import os
import random
import subprocess
import sys
import tarfile

import trees

GNU_ATTRIBUTES = ['--xattrs', '--xattrs-include=*', '--acls']
GNU = ['tar', '-c', '--no-recursion', '--null', '-T', '-']
BSD = ['bsdtar', '-c', '-n', '--null', '-T', '-']
SHORT_NAMES = trees.NAMES[:5]  # for formats that limit names, or insist on UTF-8


def with_python(source, members, archive):
    with tarfile.open(archive, 'w', format=tarfile.PAX_FORMAT, pax_headers={'comment': 'x', 'gid': '77'}) as tar:
        for member in members:
            tar.add(os.fsdecode(source + b'/' + member), os.fsdecode(member), recursive=False)


def with_command(*command):
    def write(source, members, archive):
        subprocess.run([*command, '-f', archive], cwd=source, input=b'\0'.join(members) + b'\0',
                       check=True, stderr=subprocess.DEVNULL, env=dict(os.environ, LC_ALL='C.UTF-8'))
    return write


WRITERS = [
    ('GNU tar, posix', with_command(*GNU, '-H', 'posix', '-S', *GNU_ATTRIBUTES), trees.NAMES),
    ('GNU tar, gnu', with_command(*GNU, '-H', 'gnu', '-S', '-z'), trees.NAMES),
    ('GNU tar, old sparse format', with_command(*GNU, '-H', 'posix', '--sparse-version=0.1'), trees.NAMES),
    ('GNU tar, ustar', with_command(*GNU, '-H', 'ustar'), SHORT_NAMES),
    # bsdtar adds a fourth field to the entries of an ACL, which GNU tar 1.34 partly misreads.
    ('bsdtar, pax', with_command(*BSD, '--format=pax', '--no-acls'), trees.NAMES[:6]),
    ('bsdtar, gnutar', with_command(*BSD, '--format=gnutar', '-z'), trees.NAMES[:6]),
    ('pax(1)', with_command('pax', '-w', '-d', '-0', '-x', 'ustar'), SHORT_NAMES),
    ('Python', with_python, trees.NAMES),
]


def choose_members(rng, source):
    members = trees.paths_below(source)
    style = rng.choice(['plain', 'dot', 'odd', 'odd'])
    if style == 'dot':
        return [b'.'] + [b'./' + member for member in members]
    if style == 'odd':
        for link in [m for m in members if os.path.islink(source + b'/' + m)]:
            if os.path.isdir(source + b'/' + link):
                members += [link + b'/' + name for name in sorted(os.listdir(source + b'/' + link))[:2]]
        members = [m for m in members if rng.random() < 0.8] + rng.choices(members, k=3)
        if rng.random() < 0.3:
            rng.shuffle(members)
    return members


def run_case(seed, mount, scratch):
    rng = random.Random(seed)
    name, write, names = WRITERS[seed % len(WRITERS)]
    source, plain, archive = (b'%s/%d.%s' % (scratch, seed, end) for end in (b'source', b'plain', b'tar'))
    names = rng.sample(names, rng.choice([2, 3, 5]))
    stored = b'%s/%d' % (mount, seed)
    # What a directory passes on to one that the archive omits depends on when tar sets attributes.
    trees.make_tree(rng, source, 16, names, inheritable=False)
    write(source, choose_members(rng, source), archive)
    occupants = rng.choice([0, 8, 14])
    for target in plain, stored:
        trees.make_tree(random.Random(-seed), target, occupants, names, inheritable=False)
    tar = subprocess.run(['tar', '-xpf', archive, '-C', plain, '--numeric-owner',
                          '--delay-directory-restore', *GNU_ATTRIBUTES],
                         capture_output=True, check=False, env=dict(os.environ, LC_ALL='C'))
    restore = trees.toystore('restore', archive, str(seed))
    # A replacement that fails has been prepared under a temporary name, which changes the time of
    # its directory. And tar removes a file even for a hard link that it then cannot create.
    until_ns = trees.OLD_NS if tar.returncode == 0 else 0
    found = trees.differences(trees.facts(plain, until_ns), trees.facts(stored, until_ns))
    if b'Operation not permitted' in tar.stderr:
        found = []
    if restore.returncode != (0 if tar.returncode == 0 else 1):
        found.append(f'tar exits {tar.returncode}, restore {restore.returncode}')
    if found:
        print(f'seed {seed} ({name}):', *found[:6], tar.stderr, restore.stderr, sep='\n')
    return not found, tar.returncode == 0


def main():
    mount, scratch = os.fsencode(sys.argv[1]), os.fsencode(sys.argv[2])
    first, count = int(sys.argv[3]), int(sys.argv[4])
    os.umask(0o022)
    results = [run_case(seed, mount, scratch) for seed in range(first, first + count)]
    extracted = sum(succeeded for _, succeeded in results)
    print(f'{count} archives, of which tar extracts {extracted} without an error')
    if not 0 < extracted < count:
        sys.exit('the cases do not cover both success and failure')
    sys.exit(not all(same for same, _ in results))


main()
