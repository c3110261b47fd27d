#!/usr/bin/env bash
# On a cluster with default settings, each replica writes only the change for an unlink that a
# snapshot outlives, and for a small write to a large file. All of it is there after kill -9.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"

files=100

all_partitions_are_led() {
    local i led=0
    for i in 1 2 3; do
        led=$((led + $(ts "$i" status --json | json_number partitions_led || echo 0)))
    done
    [ "$led" -ge 1024 ]
}

# median_log_bytes unlink|write: removes the small files, or writes as many random blocks with an
# fsync each. Prints the median growth of the three write-ahead logs per operation. The median
# ignores background writes, new logs and the odd put that takes a full round.
median_log_bytes() {
    python3 - "$1" "$work" "$files" <<'PYTHON'
import glob, os, random, statistics, sys
operation, work, count = sys.argv[1], sys.argv[2], int(sys.argv[3])
large, model = (os.open(f"{work}/{name}", os.O_WRONLY) for name in ("m/large", "model"))
random.seed(1)

def size(path):
    try:
        return os.path.getsize(path)
    except FileNotFoundError:
        return 0

def log_bytes():
    return sum(size(path) for path in glob.glob(f"{work}/d[123]/db/*.log"))

sizes = [log_bytes()]
for n in range(count):
    if operation == "unlink":
        os.unlink(f"{work}/m/small/{n}")
    else:
        data, offset = random.randbytes(4096), 4096 * random.randrange(1024)
        os.pwrite(model, data, offset)
        os.pwrite(large, data, offset)
        os.fsync(large)
    sizes.append(log_bytes())
print(int(statistics.median(b - a for a, b in zip(sizes, sizes[1:]))))
PYTHON
}

# expect_log_bytes OPERATION MOST
expect_log_bytes() {
    local bytes
    bytes=$(median_log_bytes "$1") || die "$1 failed"
    echo "$1: $bytes bytes"
    ((bytes > 0 && bytes <= $2)) || fail "$1: the replicas wrote $bytes bytes, not at most $2"
}

start_cluster 3
wait_for 90 all_partitions_are_led || die "some partitions have no leader"
start_mount m --host "$(host 4)" --seed "$(host 1)"
mkdir "$work/small"
for ((n = 0; n < files; n++)); do
    head -c 4096 /dev/urandom >"$work/small/$n"
done
head -c 4M /dev/urandom >"$work/model"
cp -r "$work/small" "$work/m/small" || die "cannot copy the small files"
cp "$work/model" "$work/m/large" || die "cannot copy the large file"
cp "$work/model" "$work/large.before"
ts 1 snapshot before >/dev/null || die "no snapshot"

# The snapshot has synced the nodes. Whole records would take 13 KB and 55 KB.
expect_log_bytes unlink 4000
expect_log_bytes write 36000 # one replica may always lag behind, and write whole records
# Eight such writes become a chunk of 32 KiB. As a value file, it would cost three more fsyncs.
# The file record may be one.
[ "$(find "$work/d1/values" -type f | wc -l)" -lt $((files / 16)) ] || fail "small chunks are value files"

umount "$work/m"
for i in 1 2 3; do kill_node "$i"; done
for i in 1 2 3; do start_node "$i"; done
for i in 1 2 3; do wait_for 60 settled "$i" 3 || die "node $i does not come back"; done
start_mount again --host "$(host 5)" --seed "$(host 1)"
cmp "$work/model" "$work/again/large" || fail "the large file differs"
[ -z "$(ls "$work/again/small")" ] || fail "removed files are back"
snapshot=$work/again/.toystore/at/before
diff -r "$work/small" "$snapshot/small" || fail "the snapshot lacks small files"
cmp "$work/large.before" "$snapshot/large" || fail "the snapshot has another large file"
