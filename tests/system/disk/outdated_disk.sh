#!/usr/bin/env bash
# A disk comes back with older contents at a start, and packs/ of a data directory is exchanged under
# a running node. Both nodes say so and fetch what they lack, so the others can leave.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/system/disk/bodies.sh
. "$(dirname "$0")/bodies.sh"

is_complete() { [ "$(contents "$1" | uniq)" = "$(contents "$work/d3")" ]; }
write() {
    head -c 3M /dev/urandom >"$work/$1"
    ts 3 put "$1" <"$work/$1" || die "put: status $?"
    for disk in hdd d2; do wait_for 60 is_complete "$work/$disk" || die "$disk lacks chunks"; done
}
warns() { ts 3 status 2>&1 | grep "$1 has found older or incomplete contents on the disk $2"; }

start_node 1 --disk "$work/hdd" --partitions 16
wait_for 20 settled 1 1 || die "node 1 does not come up"
start_node 2
start_node 3
for i in 1 2 3; do wait_for 60 settled "$i" 3 || die "node $i is not in the layout"; done
write first
cp -a "$work/hdd" "$work/old-hdd"
cp -a "$work/d2/packs" "$work/old-packs"
write second

mv "$work/d2/packs" "$work/newer-packs"
mv "$work/old-packs" "$work/d2/packs"
wait_for 60 is_complete "$work/d2" || fail "node 2 does not fetch what its older packs lack"
wait_for 60 grep -q "disk $work/d2" "$work/n2.log" || fail "the log of node 2 does not name the disk"

stop_node 1
rm -r "$work/hdd"
mv "$work/old-hdd" "$work/hdd"
start_node 1 --disk "$work/hdd" --seed "$(host 2)"
wait_for 60 warns n1 "$work/hdd" || fail "status does not name the older disk: $(ts 3 status 2>&1)"
for i in 3 2; do ts "$i" leave >"$work/out" 2>&1 || die "node $i cannot leave: $(cat "$work/out")"; done
for name in first second; do ts 1 get "$name" | cmp -s - "$work/$name" || fail "$name is lost"; done
