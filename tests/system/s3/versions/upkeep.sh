#!/bin/bash
# Object versions with a lost list, kill -9, a node down, a wrong clock, lost data and a full disk.
here=$(realpath "$(dirname "$0")")
# shellcheck source=tests/system/s3/lib.sh
. "$here/../lib.sh"
export WORK=$work PYTHONPATH=$PYTHONPATH:$here/../object FAULTS_CLOCK=$work/clock
echo 0 >"$FAULTS_CLOCK"
skip_final_check "a version is destroyed on purpose"

step() { python3 "$here/upkeep.py" "$@" || die "$1"; }
forge() { python3 "$here/../../check/forge.py" "$(host 1)" "$@" || die "cannot forge $*"; }
start_faulty() { LD_PRELOAD=$BUILD/tests/system/libfaults.so start_s3_node "$1"; }
is_ready() { settled "$1" "$2" && [ "$(ts "$1" status --json | json_number protocol)" -ge 6 ]; }

start_faulty 1
wait_for 20 settled 1 1 || die "node 1 does not come up"
start_faulty 2
start_faulty 3
for i in 1 2 3; do wait_for 60 is_ready "$i" 3 || die "node $i is not ready"; done
use_new_key admin --bypass-governance

step one_version
forge annex versions
step a_version_is_lost

step three_versions
forge annex lists
step the_list_is_repaired

step write_until_killed "${pid_of[3]}"
kill_node 3
step one_node_down
start_faulty 3
wait_for 60 is_ready 3 3 || die "node 3 does not return"
step leftovers_are_no_damage
step a_year_later

for i in 1 2 3; do kill_node "$i"; done
rm -r "$work"/d[123]
mkdir "$work/d1"
mount -t tmpfs -o size=160m tmpfs "$work/d1" || die "no tmpfs"
start_s3_cluster 1
wait_for 60 is_ready 1 1 || die "the small node is not ready"
step full_disk
