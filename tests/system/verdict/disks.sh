#!/usr/bin/env bash
# `members` shows how full each node is, and a node that does not answer as unknown. The warning
# about a disk that was copied ends once the node has read that disk.
# shellcheck source=/dev/null
. "$(dirname "$0")/common.sh"
: "${work:?}"
declare -A pid_of
export FAULTS_FILE=$work/fault
fullest() { ts 1 members | awk -v name="$1" '$1 == name {print $(NF - 1), $NF}'; }

mkdir "$work/d1"
mount -t tmpfs -o size=128m tmpfs "$work/d1" || die "no tmpfs"
fallocate -l 96M "$work/d1/.filler"
start_cluster 1 --partitions 16 --disk "$work/hdd"
start_node 2
wait_for 60 ts 1 status --wait 60 || die "no cluster"
wait_for 60 settled 2 2 || die "node 2 does not join"

[[ $(ts 1 members | head -n 1) =~ \ in_ring\ +version\ +full_percent\ +fullest$ ]] || fail "columns: $(ts 1 members)"
[[ $(fullest n1) == 8[0-4]" $work/d1" ]] || fail "the data directory is not the fullest: $(ts 1 members)"
script -qec "toystore --node $(host 1) members" /dev/null </dev/null | grep -q '^n1 .* 8[0-4]%' || fail "no column use"
kill -STOP "${pid_of[2]}"
[ "$(fullest n2)" = "- -" ] || fail "a silent node is not unknown: $(ts 1 members)"
kill -CONT "${pid_of[2]}"

# ---- a copied disk ----
head -c 2M /dev/urandom | ts 1 put file || die "put"
stop_node 1
cp -r "$work/hdd" "$work/copy" && rm -r "$work/hdd" && mv "$work/copy" "$work/hdd"
echo "hang 1 /hdd/packs/" >"$FAULTS_FILE"
FAULTS_DIRECTORY=$work LD_PRELOAD=$BUILD/tests/system/libfaults.so start_node 1 --disk "$work/hdd" --seed "$(host 2)"
warning_raised 2 disk_changed
rm "$FAULTS_FILE"
warning_ended 2 disk_changed
exit 0
