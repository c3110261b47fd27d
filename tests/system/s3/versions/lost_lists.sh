#!/bin/bash
# lost_lists.sh [older]
# The source loses version lists, a bucket's settings and a whole bucket. Once that is acknowledged, a mirror and
# a chain of backups keep their versions, and still pass deletions on. A receiver of release 0.3.0, which cannot
# tell the two apart, deletes nothing.
here=$(realpath "$(dirname "$0")")
# shellcheck source=tests/system/s3/lib.sh
. "$here/../lib.sh"
export WORK=$work PYTHONPATH=$PYTHONPATH:$here/../object
skip_final_check "records are destroyed on purpose"
step() { python3 "$here/lost_lists.py" "$@" || die "$1"; }
restart() { # COMMAND...: runs while the node is stopped
    stop_node 1
    "$@" || die "$* fails"
    start_s3_node 1 --partitions 16
    wait_for 60 settled 1 1 || die "the node does not come back"
}

export FAR_BIN=
[ "${1:-}" != older ] || FAR_BIN=$("$here/../../upgrade/build_release.sh" "$BUILD" 7)/ || exit

start_s3_cluster 1 --partitions 16
"${FAR_BIN}toystored" --data "$work/d2" --host "$(host 2)" --name far --probe-interval 200 --partitions 16 \
    --s3 "$(s3_address 2)" >>"$work/n2.log" 2>&1 &
pid_of[2]=$!
wait_for 60 settled 2 1 || die "the receiver does not come up"
ts 2 key add admin >"$work/far.key" || die "the receiver has no key"

step write_what_stays
restart true # moves the log into tables
step write_what_is_lost
restart python3 "$here/lost_lists.py" damage_the_log
if [ -z "$FAR_BIN" ]; then step the_copies_stay; else step an_older_receiver_keeps_them; fi
