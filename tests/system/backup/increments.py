"""increments.py MOUNT SCRATCH SEED STEPS [OPTION...]: a chain of backups restores its source exactly.

A random tree is changed and backed up STEPS times, and each archive is restored on top of the
previous ones. Then the whole chain is restored at once, and single paths with --only."""
import os
import random
import shutil
import sys

import trees

mount, scratch = os.fsencode(sys.argv[1]), os.fsencode(sys.argv[2])
seed, steps, options = int(sys.argv[3]), int(sys.argv[4]), sys.argv[5:]
rng = random.Random(seed)
key = b'%d' % seed
top, chain = mount + b'/' + key, scratch + b'/' + key
source = top + b'/source'


def remove(path):
    (shutil.rmtree if trees.is_directory(path) else os.unlink)(path)


def change():
    paths = [source + b'/' + path for path in trees.paths_below(source)]
    directories = [source] + [path for path in paths if trees.is_directory(path)]
    action = rng.choice(['add'] * 5 + ['remove', 'rename', 'rename', 'retype', 'write', 'attributes', 'strip'])
    if action == 'add' or not paths:
        trees.add_entry(rng, source)
        return
    path, destination = rng.choice(paths), rng.choice(directories) + b'/' + rng.choice(trees.NAMES)
    if action == 'remove':
        remove(path)
    elif action == 'rename' and not os.path.lexists(destination) and not destination.startswith(path + b'/'):
        os.rename(path, destination)
    elif action == 'retype':
        was_directory = trees.is_directory(path)
        remove(path)
        if not was_directory:
            os.mkdir(path)
        elif rng.random() < 0.5:
            os.symlink(rng.choice(trees.NAMES), path)
        else:
            trees.write_file(rng, path)
    elif action == 'write' and os.path.isfile(path) and not os.path.islink(path):
        with open(path, 'ab') as file:
            file.write(b'more')
    elif action == 'attributes':
        trees.set_attributes(rng, rng.choice([path, source]))
        trees.set_time(rng, path)
    elif action == 'strip':
        directory = rng.choice(directories)
        for name in os.listxattr(directory):
            os.removexattr(directory, name)


def check(what, result, expected, restored):
    found = trees.differences(expected, trees.facts(restored)) if result.returncode == 0 else [result.stderr]
    if found:
        print(f'seed {seed}, {what}:', *found[:6], sep='\n')
        sys.exit(1)


def sync_directories():
    """Publishes their times, however slow this machine is."""
    for path in [b'.'] + trees.paths_below(source):
        if trees.is_directory(source + b'/' + path):
            descriptor = os.open(source + b'/' + path, os.O_RDONLY)
            os.fsync(descriptor)
            os.close(descriptor)


os.mkdir(top)
os.mkdir(chain)
trees.make_tree(rng, source, 30)
last_state = {}  # of every top-level directory that has ever existed
for step in range(steps):
    for _ in range(rng.choice([3, 12]) if step else 0):
        change()
    sync_directories()
    archive = b'%s/%02d.tar' % (chain, step)
    backup = trees.toystore('backup', archive, key + b'/source', '--index', chain + b'/index', *options)
    if backup.returncode != 0 or backup.stderr:
        sys.exit(f'seed {seed}, backup {step} exits {backup.returncode}: {backup.stderr}')
    check(f'archive {step}', trees.toystore('restore', archive, key + b'/stepwise'),
          trees.facts(source), top + b'/stepwise')
    for name in os.listdir(source):
        last_state[name] = trees.facts(source + b'/' + name) if trees.is_directory(source + b'/' + name) else None

check('the chain', trees.toystore('restore', chain, key + b'/at once'), trees.facts(source), top + b'/at once')
for name, expected in last_state.items():
    if expected:
        check(f'--only {name}', trees.toystore('restore', chain, key + b'/only', '--only', name),
              expected, top + b'/only/' + name)
