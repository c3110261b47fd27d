#!/bin/bash
# history --forget erases the deleted versions of a key, and names those that stay.
here=$(realpath "$(dirname "$0")")
# shellcheck source=tests/system/s3/lib.sh
. "$here/../lib.sh"
export WORK=$work PYTHONPATH=$PYTHONPATH:$here/../object

has_versions() { [ "$(ts 1 status --json | json_number protocol)" -ge 7 ]; }

start_s3_cluster 3 --partitions 16
start_mount m --seed "$(host 1)"
wait_for 60 has_versions || die "the cluster does not speak protocol 7"
python3 "$here/forgetting.py" || fail "forgetting"
ts 1 check >/dev/null || fail "check: $(ts 1 check 2>&1)"
