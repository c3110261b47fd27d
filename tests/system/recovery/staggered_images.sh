#!/usr/bin/env bash
# Two machines are restored from older images than the third, and change a file before the third starts. That one has
# deleted the file's chunks. The file stays readable, and the loss of the later writes is recorded.
# shellcheck source=tests/system/recovery/common.sh
. "$(dirname "$0")/common.sh"

start_cluster 3 --partitions 32
keep_no_snapshots "$(host 1)"
head -c 1M /dev/urandom >"$work/old"
ts 1 put file <"$work/old" || die "cannot put"
wait_for 30 ts 1 status --wait 5 || die "the cluster does not settle"
kill -STOP "${pid_of[2]}" # so that neither image knows a later state of the other
take_image 1
take_image 2
head -c 1M /dev/urandom | ts 1 put file || die "cannot overwrite the file"
has_freed_old_chunk() { ts 1 check | grep -q " 1 chunks"; }
wait_for 60 has_freed_old_chunk || die "the old chunk stays"
stop_node 3
for i in 1 2; do
    kill_node "$i"
    restore_image "$i"
done

start_node 1
start_node 2
has_old_file() { ts 1 get file | cmp -s - "$work/old"; }
wait_for 30 has_old_file || die "two restored nodes do not serve the file"
start_mount m --seed "$(host 1)" --host "$(host 9)"
echo more | tee -a "$work/old" >>"$work/m/file" || die "cannot append"
umount "$work/m"

start_node 3
wait_for 60 lists_loss 1 " outdated: .*too few current replicas" || fail "no loss is recorded"
for i in 1 2 3; do wait_for 30 settled "$i" 3 || die "node $i does not recover"; done
ts 1 repair || fail "the repair fails"
has_old_file || fail "the file is unreadable"
wait_for 30 is_well_once_acknowledged 1 || fail "the cluster does not become healthy"
