#!/usr/bin/env bash
# All data directories go back in time under a running mount, which tells the nodes. Their recovery cannot bring the
# newer files back, so they keep the chunks, also over a restart, until the loss is acknowledged.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/system/disk/bodies.sh
. "$(dirname "$0")/bodies.sh"

start_all() {
    for i in 1 2 3; do start_node "$i" --disk "$work/hdd$i" --partitions 16 --expect 3 "${seeds[@]}"; done
    for i in 1 2 3; do wait_for 90 settled "$i" 3 || die "node $i is not in the layout"; done
}
stop_all() { for i in 1 2 3; do stop_node "$i"; done; }
write() { dd if=/dev/urandom of="$work/m/$1" bs=1M count=3 conv=fsync status=none || die "cannot write $1"; }
all_bodies() { count_bodies "$work"/hdd[123]; }
has_fewer_bodies() { [ "$(all_bodies)" -lt "$count" ]; }
has_old_bodies() { [ "$(all_bodies)" = "$old_count" ]; }

seeds=(--seed "$(host 1)" --seed "$(host 2)" --seed "$(host 3)")
start_all
start_mount m "${seeds[@]}"
write old
stop_all
old_count=$(all_bodies)
for i in 1 2 3; do cp -a "$work/d$i" "$work/image$i"; done
start_all
write new
stop_all
count=$(all_bodies)
for i in 1 2 3; do
    rm -r "$work/d$i"
    mv "$work/image$i" "$work/d$i"
done

start_all
wait_for 30 lists_loss 1 "too few current replicas" || die "the mount does not tell the nodes"
! wait_for 6 has_fewer_bodies >/dev/null || die "chunks are freed after the recovery"
stop_all
start_all
! wait_for 6 has_fewer_bodies >/dev/null || die "chunks are freed after a restart"

wait_for 90 is_well_once_acknowledged 1 || fail "not all is well"
wait_for 30 has_old_bodies || fail "$(all_bodies) chunks stay, instead of $old_count"
umount "$work/m"
