#!/usr/bin/env bash
# The XML document of a request is honoured whole, or refused without a change.
here=$(realpath "$(dirname "$0")")
# shellcheck source=tests/system/s3/lib.sh
. "$here/../lib.sh"
export WORK=$work PYTHONPATH=$PYTHONPATH:$here/../object:$here/../versions

has_versions() { [ "$(ts 1 status --json | json_number protocol)" -ge 7 ]; }

start_s3_cluster 1 --partitions 16
start_mount m --seed "$(host 1)"
wait_for 60 has_versions || die "the node does not speak protocol 7"
python3 "$here/documents.py" || fail "documents"
