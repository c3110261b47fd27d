#!/bin/bash
# What versions, locks and tags do to the files of a mount, and what a mount does to listed versions.
here=$(realpath "$(dirname "$0")")
# shellcheck source=tests/system/s3/lib.sh
. "$here/../lib.sh"
export WORK=$work PYTHONPATH=$PYTHONPATH:$here/../object

has_places() { [ "$(ts "$1" status --json | json_number protocol)" -ge 8 ]; }

start_s3_cluster 3
start_mount m --seed "$(host 1)"
for i in 1 2 3; do wait_for 60 has_places "$i" || die "node $i does not speak protocol 8"; done
for name in open_files listed directories; do python3 "$here/$name.py" || fail "$name"; done

echo $((-3 * 86400)) >"$work/clock"
# shellcheck disable=SC2034,SC2154 # an associative array, which start_mount reads
within[slow]="env LD_PRELOAD=$BUILD/tests/system/libfaults.so FAULTS_CLOCK=$work/clock ASAN_OPTIONS=verify_asan_link_order=0"
start_mount slow --seed "$(host 1)" --host "$(host 9)"
python3 "$here/slow_mount.py" || fail "slow_mount"
