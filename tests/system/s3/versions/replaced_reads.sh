#!/bin/bash
# Downloads and copies in a versioned bucket continue when their object is replaced.
here=$(realpath "$(dirname "$0")")
# shellcheck source=tests/system/s3/lib.sh
. "$here/../lib.sh"
export WORK=$work PYTHONPATH=$PYTHONPATH:$here/../object

has_versions() { [ "$(ts "$1" status --json | json_number protocol)" -ge 7 ]; }

need_slow_link
start_s3_cluster 5
keep_no_snapshots "$(host 1)"
start_mount m --seed "$(host 1)"
for i in 1 2 3; do wait_for 60 has_versions "$i" || die "node $i does not speak protocol 7"; done
ts 1 config stripe 2 >/dev/null || die "no stripe"
ts 1 status --wait 120 >/dev/null
python3 "$here/replaced_reads.py" "$@" || fail "see above"
