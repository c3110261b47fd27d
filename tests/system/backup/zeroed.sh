#!/usr/bin/env bash
# restore and restore --check refuse every archive that zeros or truncation have changed.
# shellcheck source=tests/system/s3/lib.sh
. "$(dirname "$0")/../s3/lib.sh"
tests=$(realpath "$(dirname "$0")")
start_s3_cluster 1 --partitions 16
start_mount m --seed "$(host 1)"
cd "$work" || die "no scratch directory"

# A full backup with a hole, a hard link and an archive in it; one with a deletion and with versions in a
# bucket; one without changes.
mkdir -p chain old m/t/directory
tar -C old -xf "$tests/released/c23a1554.tar.xz"
yes contents | head -c 1200 >m/t/file && ln m/t/file m/t/link && echo deleted >m/t/gone
echo start >m/t/sparse && truncate -s 4M m/t/sparse
head -c 2048 old/1.tar >m/t/inner.tar
ts 1 backup --live chain/1.tar t --index index || die "the full backup: status $?"
rm m/t/gone
echo '<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>' >versioning
s3 1 PUT '/t?versioning' @versioning >/dev/null || die "no versioning"
for _ in 1 2; do s3 1 PUT /t/object @versioning >/dev/null || die "no version"; done
for n in 2 3; do ts 1 backup --live "chain/$n.tar" t --index index || die "backup $n: status $?"; done
ts 1 backup --live small.tar t/directory || die "the small backup: status $?"
tar -tf chain/2.tar | grep -q '^.toystore/buckets/' || die "the archive has no bucket members"

python3 -B "$tests/zeroed.py" "$(host 1)" || fail "zeroed.py"

umount m
stop_node 1
ts 1 restore --check chain || fail "the check needs a node: status $?"
toystore restore --check - <chain/1.tar || fail "the check of a pipe needs a node: status $?"
ts 1 restore chain 2>/dev/null
[ $? = 3 ] || fail "a restore without a node does not exit with 3"
