#!/usr/bin/env bash
# check counts copies and shards, and takes an absent disk for neither a copy nor a loss.
# shellcheck source=/dev/null
. "$(dirname "$0")/common.sh"
: "${work:?}"

start_with_disk() {
    mkdir -p "$work/disk$1"
    start_node "$1" --disk "$work/disk$1" --replicas 2
}
take_disk() {
    stop_node "$1" || fail "node $1 does not stop"
    mv "$work/disk$1" "$work/away$1"
    start_with_disk "$1"
    wait_for 30 settled "$1" 3 || die "node $1 does not come back"
}
for i in 1 2 3; do
    start_with_disk "$i"
    wait_for 30 settled "$i" "$i" || die "node $i does not join"
done
ts 1 config stripe 2 >/dev/null || die "no stripe"
ts 1 put coded/small small
ts 1 class coded coded >/dev/null || die "no class"
wait_for 60 ts 1 status --wait 5 || die "the cluster does not settle"
random_file coded/file 2000000
wait_for 20 ts 1 status --wait 5 || die "the cluster does not settle"
run_check 0 1

take_disk 3
run_check 1 1
expect_result '[(f["kind"], f["path"], f["found"], f["expected"]) for f in findings]' \
    "[('degraded', 'coded/file', 2, 3)]"
take_disk 2
run_check 1 1
expect_result named unavailable:coded/file:live
status_has 1 data_lost && fail "data on an absent disk counts as lost"

for i in 2 3; do
    stop_node "$i"
    rm -r "$work/disk$i"
    mv "$work/away$i" "$work/disk$i"
    start_with_disk "$i"
done
wait_for 60 ts 1 check || fail "the returned disks do not count"
