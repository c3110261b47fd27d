#!/usr/bin/env bash
# cp, undelete and S3 copies share chunks; the copies are independent files; their space returns.
# shellcheck source=tests/system/classes/common.sh
. "$(dirname "$0")/common.sh"
start_s3_cluster 3 "${options[@]}"
start_mount m --seed "$(host 1)"
m=$work/m
mkdir "$m"/{files,limited}
random_file data $((24 * MIB + 5000))
cp "$work/data" "$m/files/original"
wait_for 60 bodies_at_least 72 || die "three copies take $(bodies_mib) MiB"

echo "in a mount, out of a snapshot, by S3 and by undelete"
cp "$m/files/original" "$m/files/copy"
sync "$m/files/copy" || fail "fsync of a clone"
toystore snapshot kept >/dev/null || die "snapshot: status $?"
rm "$m/files/original" "$m/files/copy"
cp "$m/.toystore/at/kept/files/copy" "$m/files/from-snapshot"
TMPDIR=$work/missing says 0 "" undelete --at kept files/original
s3 1 PUT /files/object x-amz-copy-source:files/original >/dev/null || fail "S3 CopyObject"
holds data files/{from-snapshot,original,object}
costs files 99 101
bodies_at_most 74 || fail "the clones take space: $(bodies_mib) MiB"

echo "any range, holes, and changes to either file"
python3 - "$m/files" <<'PYTHON' || fail "copy_file_range differs from a model"
import os, random, sys
os.chdir(sys.argv[1])
random.seed(1)
MIB = 1 << 20
models = [bytearray(os.urandom(5 * MIB)), bytearray()]
files = [os.open(name, os.O_RDWR | os.O_CREAT) for name in ("a", "b")]


def write(which, offset, data):
    model = models[which]
    model.extend(bytes(max(0, offset - len(model))))
    model[offset : offset + len(data)] = data


def somewhere():
    return random.randrange(7) * MIB + random.choice([0, 0, 1, 300000])


os.write(files[0], models[0])
for step in range(40):
    source, target = random.randrange(2), random.randrange(2)
    start, offset, size = somewhere(), somewhere(), somewhere()
    data = models[source][start : start + size]
    if source == target and abs(start - offset) < size:
        data = os.urandom(4096)
        os.pwrite(files[target], data, offset)
    else:
        done, size = 0, len(data) if source == target else size
        while count := os.copy_file_range(files[source], files[target], size - done, start + done, offset + done):
            done += count
        assert done == len(data), (step, done, len(data))
    if data:
        write(target, offset, data)
    if step % 3 == 0:
        os.fsync(files[target])
    assert os.pread(files[target], 20 * MIB, 0) == models[target], step
for name, file, model in zip("ab", files, models):
    os.close(file)
    with open("../../" + name, "wb") as expected:
        expected.write(model)
PYTHON
holds a files/a
holds b files/b

echo "a quota counts a clone in full"
says 0 "" quota limited 30M
cp "$m/files/original" "$m/limited/one" || fail "the first clone is refused"
over_quota() { ! cp "$m/files/original" "$m/limited/$EPOCHREALTIME" 2>"$work/error" && grep -q "quota" "$work/error"; }
wait_for 60 over_quota || fail "clones exceed the quota"

echo "a clone outlives its original and a node"
rm -r "$m"/files/{original,object,a,b} "$m/limited"
says 0 "" snapshot --release kept
keep_no_snapshots "$(host 1)"
wait_for 120 bodies_at_most 74 || fail "one file takes $(bodies_mib) MiB"
cp "$m/files/from-snapshot" "$m/files/second"
start_node 4 "${options[@]}"
kill_node 3
rm -rf "$work/d3"
wait_for 120 toystore replace n3 n4 --force || die "n3 is not replaced"
toystore status --wait 120 >/dev/null || fail "the cluster does not recover"
wait_for 60 bodies_at_most 74 || fail "after a replacement, two clones take $(bodies_mib) MiB"
holds data files/{from-snapshot,second}
rm "$m"/files/*
wait_for 120 bodies_at_most 1 || fail "$(bodies_mib) MiB are left"
