#!/bin/bash
# What clients expect beyond plain objects: tolerance of idle parameters, keys with special rights,
# stored checksums, and objects that stay what they are beside a mount.
here=$(realpath "$(dirname "$0")")
# shellcheck source=tests/system/s3/lib.sh
. "$here/../lib.sh"
export WORK=$work

start_s3_cluster 3
start_mount m --seed "$(host 1)"
for checks in ${CHECKS:-tolerance grants checksums beside_mounts}; do
    python3 "$here/$checks.py" || fail "$checks.py"
done
