#!/usr/bin/env bash
# last_byte.sh [NODES]: another program fills every disk to the last byte, again and again. Files and
# snapshots can still be deleted, also after a restart, and their space comes back.
# shellcheck source=tests/system/full/lib.sh
. "$(dirname "$0")/lib.sh"
mapfile -t nodes < <(seq "${1:-1}")
start_small_cluster ${#nodes[@]}
make_victims running
make_victims restarted
grow small 2 500 20000
grow large 1 10 1000000
toystore snapshot kept >/dev/null || die "no snapshot"

fill "${nodes[@]}"
delete_victims running fill "${nodes[@]}"

for i in "${nodes[@]}"; do fill "$i" && kill_node "$i"; done
fill "${nodes[@]}"
for i in "${nodes[@]}"; do start_small_node "$i"; done
for i in "${nodes[@]}"; do wait_for 60 settled "$i" ${#nodes[@]} || die "node $i does not start on a full disk"; done
wait_for 60 ls "$work/m/restarted" || die "the mount does not find the nodes again"
delete_victims restarted fill "${nodes[@]}"

rm -r "$work/m/small" "$work/m/large" || die "rm -r of many files"
fill "${nodes[@]}"
toystore snapshot --release kept || die "the snapshot is not released"
for i in "${nodes[@]}"; do
    wait_for 120 has_free_mib "$i" 20 || die "the space of node $i does not come back"
done
wait_for 60 toystore put new "$(printf '%030000d' 0)" || fail "the space cannot be used again"
