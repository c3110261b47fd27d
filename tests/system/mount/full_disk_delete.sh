#!/usr/bin/env bash
# On a full disk, every kind of file can be removed or emptied, also while a snapshot keeps it.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
mkdir "$work/d1"
mount -t tmpfs -o size=300m tmpfs "$work/d1" || die "no tmpfs"
start_cluster 1
start_mount a --seed "$(host 1)"
start_mount b --seed "$(host 1)"
files() { python3 "$(dirname "$0")/full_disk_delete.py" "$@"; }
for history in off on; do
    ts 1 config history $history >/dev/null || die "config history $history"
    files make "$work/a" || die "the files cannot be made"
    [ $history = off ] || ts 1 snapshot kept >/dev/null || die "no snapshot"
    # Less is left than the node allows even small records to use.
    fallocate -l "$(($(df --output=avail -B1M "$work/d1" | tail -n 1) - 8))M" "$work/d1/filler"
    files delete "$work/a" "$work/b" || die "deleting fails with history $history"
    rm "$work/d1/filler"
done
