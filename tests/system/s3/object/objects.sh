#!/bin/bash
# Objects and multipart uploads on three nodes, beside a mount of the same files.
here=$(realpath "$(dirname "$0")")
# shellcheck source=tests/system/s3/lib.sh
. "$here/../lib.sh"
export WORK=$work

start_s3_cluster 3
start_mount m --seed "$(host 1)" -o acl
python3 "$here/objects.py" || fail "objects"
python3 "$here/multipart.py" || fail "multipart uploads"
