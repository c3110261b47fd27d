#!/bin/bash
# A slow link between the nodes slows transfers down, and so do access keys that cannot be read.
here=$(realpath "$(dirname "$0")")
# shellcheck source=tests/system/s3/lib.sh
. "$here/../lib.sh"
export WORK=$work

need_slow_link
start_s3_cluster 1 --http "$(host 1):8001"
for i in 2 3; do start_s3_node "$i"; done
for i in 1 2 3; do wait_for 30 settled "$i" 3 || die "node $i is not in the layout"; done
OTHER_NODES="${pid_of[2]} ${pid_of[3]}" python3 "$here/slow_transfers.py" "$@" || fail "see above"
