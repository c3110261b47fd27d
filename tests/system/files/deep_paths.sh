#!/usr/bin/env bash
# Directories below one another, far beyond what a path or a key may be long: made, read, renamed and
# removed by relative paths, as on a local disk, from two mounts.
. "$(dirname "$0")/../lib.sh"

start_cluster 3
start_mount a --seed "$(host 1)" --host 127.0.0.21
start_mount b --seed "$(host 2)" --host 127.0.0.22

python3 - "$work/a" "$work/b" <<'EOF'
import os, shutil, sys
here, there = sys.argv[1:]
depth, name = 60, 'd' * 200

def go_down(top):
    os.chdir(top)
    for i in range(depth):
        os.chdir(name + str(i))

os.chdir(here)
for i in range(depth):
    os.mkdir(name + str(i))
    os.chdir(name + str(i))
with open('f' * 255, 'w') as file:
    file.write('at the bottom')
os.mkdir('old')
os.rename('old', 'new')

go_down(there)
assert sorted(os.listdir()) == ['f' * 255, 'new'], os.listdir()
assert open('f' * 255).read() == 'at the bottom'
os.rename('f' * 255, 'new/moved')

go_down(here)
assert open('new/moved').read() == 'at the bottom'
os.chdir(here)
os.rename(name + '0', 'short')
assert os.listdir('short') == [name + '1']
os.chdir('/')
shutil.rmtree(os.path.join(there, 'short'))
assert [x for x in os.listdir(here) if x != '.toystore'] == []
EOF
