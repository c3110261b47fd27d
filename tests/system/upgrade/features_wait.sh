#!/usr/bin/env bash
# What protocol version 7 adds waits for the members of the release with version 6, which can roll back until then.
# Nodes 1 and 2 are the cluster that is upgraded, and node 3 is its witness. Node 9 is a new cluster, whose backups
# and mirrors have S3 versions.
# shellcheck source=tests/system/s3/lib.sh
. "$(dirname "$0")/../s3/lib.sh"
here=$(realpath "$(dirname "$0")")
old=$("$here/build_release.sh" "$BUILD" 6) || exit
export PYTHONPATH=$PYTHONPATH:$here/../s3/copies

speaks() { [ "$(ts "$1" status --json | json_number protocol)" = "$2" ]; }
has_format() { [ "$(head -n 1 "$work/d$1/CLUSTER")" = "toystore $2" ]; }
step() { python3 "$here/features_wait.py" "$(host 9)" "$(host 2)" "$(host 1)" "$old/toystore" "$1" || die "$1"; }
restart() { # NODE PROGRAM
    stop_node "$1" || fail "node $1 exits with $?"
    TOYSTORED=$2 start_s3_node "$1" --seed "$(host 1)"
    wait_for 60 ts "$1" status --wait 10 || die "node $1 does not return"
}

TOYSTORED=$old/toystored start_s3_cluster 2 --partitions 16
MOUNT_TOYSTORE=$old/mount.toystore start_mount old --seed "$(host 1)"
start_s3_node 9 --seed "$(host 9)" --partitions 16
wait_for 60 settled 9 1 || die "node 9 does not come up"
ts 9 key add admin --import --bypass-governance </dev/null >/dev/null || die "key add --import"
wait_for 60 has_format 2 2 || die "the release does not reach its format"
cd "$work" || die "no scratch directory"

restart 2 toystored
step mixed
start_node 3 --witness
wait_for 60 grep -q 'a witness needs protocol version 7' "$work/n3.log" || fail "the witness does not wait"
settled 1 2 || fail "the witness has joined beside an older node"
stop_node 3

restart 1 toystored
step old_mount
for i in 1 2; do speaks $i 6 && has_format $i 2 || fail "node $i has not waited for the old mount"; done
restart 2 "$old/toystored"
step rolled_back
restart 2 toystored

umount "$work/old" && wait "${pid_of[old]}" || fail "the old mount exits with $?"
unset "pid_of[old]"
start_node 3 --witness
for i in 1 2 3; do wait_for 60 settled $i 3 && wait_for 60 has_format $i 5 || die "node $i is not upgraded"; done
step upgraded
stop_node 2
timeout 60 "$old/toystored" --data "$work/d2" --host "$(host 2)" 2>"$work/refusal" && fail "the release opens format 5"
grep -q 'made by a newer toystore, in format 5' "$work/refusal" || fail "its refusal: $(cat "$work/refusal")"
