#!/usr/bin/env bash
# Backups of a cluster whose history is off, while files are overwritten and renamed; see live.py.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
start_cluster 1
ts 1 config history off >/dev/null || die "history cannot be turned off"
start_mount m --seed "$(host 1)" --host 127.0.0.21
mkdir "$work/scratch"
NODE=$(host 1) python3 -B "$(dirname "$0")/live.py" "$work/m" "$work/scratch" || fail "a backup has lost data"
said=$(ts 1 backup "$work/x.tar" renamed 2>&1) || fail "without history, backup fails: $said"
[ -z "$said" ] || fail "without history, backup says: $said"
