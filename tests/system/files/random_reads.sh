#!/usr/bin/env bash
# Who reads here and there in a file that is too large to be kept is given the right bytes: across
# chunks, holes and the end, after changes, and while an owner is away.
. "$(dirname "$0")/../lib.sh"
start_cluster 3
start_mount a --seed "$(host 1)"
start_mount b --seed "$(host 2)"

head -c 40M /dev/urandom >"$work/plain"
truncate -s 60M "$work/plain"
printf 'the end' >>"$work/plain"
cp --sparse=always "$work/plain" "$work/a/large" || fail "cp"

compare() { # SEED: 500 places of the file
    python3 - "$work/plain" "$work/b/large" "$1" <<'END' || fail "b reads something else"
import os, random, sys
random.seed(int(sys.argv[3]))
plain, mounted = (os.open(name, os.O_RDONLY) for name in sys.argv[1:3])
size = os.fstat(plain).st_size
assert os.fstat(mounted).st_size == size, "another size"
for _ in range(500):
    at, length = random.randrange(size), random.choice([1, 100, 4096, 30000, 300000])
    assert os.pread(mounted, length, at) == os.pread(plain, length, at), (at, length)
assert os.pread(mounted, 100, size - 7) == b"the end"
END
}
compare 1
for at in 5000000 20000000 41000000; do # into chunks, and into a hole
    for f in "$work/plain" "$work/a/large"; do
        printf 'changed' | dd of="$f" bs=1 seek="$at" conv=notrunc status=none || fail "dd"
    done
done
compare 2
kill_node 3
echo 3 >/proc/sys/vm/drop_caches 2>/dev/null
compare 3
