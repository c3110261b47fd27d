#!/bin/bash
# With --log-level debug, and only then, a node logs the states of each upload and copy.
here=$(realpath "$(dirname "$0")")
# shellcheck source=tests/system/s3/lib.sh
. "$here/../lib.sh"
export WORK=$work

start_s3_cluster 1
s3 1 PUT /quiet && s3 1 PUT /quiet/key || die "the first upload"
! grep s3_put "$work/n1.log" || fail "a trace without --log-level debug"
stop_node 1
start_s3_node 1 --log-level debug
wait_for 20 s3 1 GET /quiet/key || die "the node does not come back"
python3 "$here/traces.py" || fail "traces"
