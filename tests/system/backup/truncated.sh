#!/usr/bin/env bash
# An archive that is cut at any place is called truncated, and tar may stop reading at the end marker of any archive.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
start_cluster 1 --partitions 16
cd "$work" || die "no scratch directory"
{ ts 1 put t/a one && ts 1 put t/d/b "$(seq 400)" && ts 1 backup --live whole.tar t; } || die "no backup"
gzip <whole.tar >whole.gz

is_truncated() { # FILE SIZE
    head -c "$2" "$1" >part
    toystore restore --check part 2>said && fail "$1 passes with $2 bytes"
    { grep -qi truncated said && ! grep -q 'not a tar' said; } || fail "$1 with $2 bytes: $(cat said)"
}
checksum_at=$(grep -abo PaxHeaders/global whole.tar | sed -n '2s/:.*//p')
for size in 1 100 511 $(seq 128 128 $((checksum_at + 512))); do is_truncated whole.tar "$size"; done
for size in 1 5 20 300 $(($(stat -c %s whole.gz) - 1)); do is_truncated whole.gz "$size"; done
seq 1000 | toystore restore --check - 2>&1 | grep -q 'is not a tar archive' || fail "text is taken for an archive"

# On one core, tar can end between two writes. The sizes cover the 20 blocks of a record.
taskset -cp "$(taskset -cp $$ | grep -o '[0-9]*$')" $$ >/dev/null
for blocks in {40..59}; do
    head -c $((512 * blocks)) /dev/zero | tr '\0' x | ts 1 put s/file
    ts 1 backup --live - s | tar -t >/dev/null
    [ "${PIPESTATUS[*]}" = "0 0" ] || fail "a pipe to tar fails with a file of $blocks blocks"
done
seq 100000 | ts 1 put s/file
ts 1 backup --live - s | head -c 100000 >/dev/null
[ "${PIPESTATUS[0]}" != 0 ] || fail "a backup succeeds although its reader has left early"
