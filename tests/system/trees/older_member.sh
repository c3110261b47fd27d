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

stop_node 1
start_node 1 --seed "$(host 2)"
wait_for 90 toystore rm -r tree || fail "rm -r is refused after the upgrade"
prints copy/ ls
ends_clean "in the end"
