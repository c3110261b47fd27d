#!/usr/bin/env bash
# Random operations through HTTP, the command line and RPC have the same effect as on a mount.
# SEED repeats a run; STEPS makes it longer.
. "$(dirname "$0")/../lib.sh"
seed=${SEED:-1}
repeat="SEED=$seed STEPS=${STEPS:-100} BUILD=$BUILD bash $0"
start_node 1 --http "$(host 1):8080"
wait_for 20 settled 1 1 || die "node 1 does not come up"
for i in 2 3; do start_node "$i" --http "$(host "$i"):8080"; done
for i in 1 2 3; do wait_for 30 settled "$i" 3 || die "node $i is not in the layout"; done
start_mount m --seed "$(host 1)" -o acl
maps_all_ids=$(grep -q 4294967295 /proc/self/uid_map && echo yes)
[ -n "$maps_all_ids" ] || skip_part "this user namespace does not map all users"
MAPS_ALL_IDS=$maps_all_ids python3 -B "$(dirname "$0")/against_mount.py" "$work/m" "$seed" "${STEPS:-100}" \
    "$(host 1)" "$(host 2)" "$(host 3)" || fail "an entry point differs from the mount"
