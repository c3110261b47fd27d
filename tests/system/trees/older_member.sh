#!/usr/bin/env bash
# rm -r waits for the upgrade of all members, because an older mount could move a directory out of the trash.
# shellcheck source=tests/system/trees/lib.sh
. "$(dirname "$0")/lib.sh"
TOYSTORED=$BUILD/tests/system/toystored_previous start_node 1 --partitions 16
wait_for 20 settled 1 1 || die "node 1 does not come up"
for i in 2 3; do start_node $i; done
for i in 1 2 3; do wait_for 60 settled $i 3 || die "node $i is not in the layout of 3"; done
grow tree 2 3 40000

says 3 "a member runs an older version" --node "$(host 2)" rm -r tree
says 0 "" --node "$(host 2)" cp -r tree copy
prints "f0 f1 f2" ls copy/d1

# This mirror records no path.
start_node 9 --seed "$(host 9)" --partitions 16
wait_for 60 settled 9 1 || die "node 9 does not come up"
toystore mirror copy/d1 --state "$work/state" -- toystore --node "$(host 9)" receive site >"$work/mirror.log" 2>&1 ||
    die "no mirror"

stop_node 1
start_node 1 --seed "$(host 2)"
wait_for 90 toystore rm -r tree || fail "rm -r is refused after the upgrade"
says 1 "mirror" rm -r copy
says 0 "removed" rm -r copy/d0
prints copy/ ls
ends_clean "in the end"
