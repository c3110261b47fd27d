#!/bin/bash
# Object versions and locks on three nodes, beside a mount of the same files.
here=$(realpath "$(dirname "$0")")
# shellcheck source=tests/system/s3/lib.sh
. "$here/../lib.sh"
export WORK=$work PYTHONPATH=$PYTHONPATH:$here/../object

has_versions() { [ "$(ts "$1" status --json | json_number protocol)" -ge 7 ]; }

start_s3_cluster 3
start_mount m --seed "$(host 1)"
for i in 1 2 3; do wait_for 60 has_versions "$i" || die "node $i does not speak protocol 7"; done
python3 "$here/versions.py" || fail "versions"
python3 "$here/locks.py" || fail "locks"
python3 "$here/quota_reports.py" || fail "quota reports"
