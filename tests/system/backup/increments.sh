#!/usr/bin/env bash
# increments.sh [SEED [STEPS]]: chains of backups restore exactly, whether they are taken from
# snapshots or from the current files; see increments.py.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
start_cluster 1
start_mount m --seed "$(host 1)" --host 127.0.0.21 -o acl
mkdir "$work/scratch"
seed=${1:-1}
chain() { NODE=$(host 1) python3 -B "$(dirname "$0")/increments.py" "$work/m" "$work/scratch" "$@"; }
chain "$((seed + 1))" "${2:-4}" --live &
live=$!
chain "$seed" "${2:-6}" || fail "backups from snapshots do not restore exactly"
wait "$live" || fail "backups of the current files do not restore exactly"
