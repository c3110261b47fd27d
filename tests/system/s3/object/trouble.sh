#!/bin/bash
# Objects with an older member, a power cut of all nodes, a wrong clock, no quorum and a full disk.
here=$(realpath "$(dirname "$0")")
# shellcheck source=tests/system/s3/lib.sh
. "$here/../lib.sh"
export WORK=$work FAULTS_CLOCK=$work/clock
echo 0 >"$FAULTS_CLOCK"

step() { python3 "$here/trouble.py" "$1" || die "$1"; }
start_powered() {
    FAULTS_POWER=1 FAULTS_DIRECTORY=$work/d$1 LD_PRELOAD=$BUILD/tests/system/libfaults.so \
        start_s3_node "$1"
}
serves() { s3 "$1" GET /; }
has_links() { [ "$(ts "$1" status --json | json_number protocol)" -ge 4 ]; }

TOYSTORED=$BUILD/tests/system/toystored_old start_powered 1
wait_for 20 settled 1 1 || die "the older node does not come up"
start_powered 2
start_powered 3
for i in 1 2 3; do wait_for 30 settled "$i" 3 || die "node $i is not in the layout"; done
use_new_key admin
wait_for 20 serves 2 || die "node 2 does not know the key"
step older_member
stop_node 1
start_powered 1
for i in 1 2 3; do wait_for 60 has_links "$i" || die "node $i is not upgraded"; done
step upgraded

if python3 -c "import os, sys; os.setxattr(sys.argv[1], 'user.probe', b'')" "$FAULTS_CLOCK"; then
    for i in 1 2 3; do kill -STOP "${pid_of[$i]}"; done
    for i in 1 2 3; do kill_node "$i"; done
    python3 "$here/../../disk/power_loss.py" 1 "$work"/d[123]
    cat /proc/sys/kernel/random/uuid >"$work/boot_id"
    mount --bind "$work/boot_id" /proc/sys/kernel/random/boot_id || die "no boot id"
    for i in 1 2 3; do start_powered "$i"; done
fi
step all_is_kept
check_after_kills
step eight_days_later

kill_node 2
kill_node 3
step no_quorum
kill_node 1

rm -r "$work"/d[123]
mkdir "$work/d1"
mount -t tmpfs -o size=160m tmpfs "$work/d1" || die "no tmpfs"
start_s3_cluster 1
step full_disk
