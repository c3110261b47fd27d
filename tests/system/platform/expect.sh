#!/usr/bin/env bash
# --expect: three nodes with one configuration file create one cluster. A silent seed makes
# them wait and say so, and a node that has lost its disk never creates a second cluster.
. "$(dirname "$0")/../lib.sh"
printf 'seed = %s\n' "$(host 1)" "$(host 2)" "$(host 3)" >"$work/conf"
printf 'expect = 2\nprobe-interval = 100\npartitions = 16\n' >>"$work/conf"

start() { # I
    toystored --config "$work/conf" --data "$work/d$1" --host "$(host "$1")" --name "n$1" >>"$work/n$1.log" 2>&1 &
    pid_of[$1]=$!
}
says() { wait_for 20 grep -q "$2" "$work/n$1.log" || fail "node $1 does not say: $2"; }
clusters_created() { cat "$work"/n*.log | grep -c "a new cluster"; }

start 1
start 2
says 1 "seed $(host 3) does not answer"
start_node 3 --seed "$(host 1)"
says 2 "seed $(host 3) was started without --expect"
stop_node 3
[ "$(clusters_created)" = 0 ] || fail "a cluster was created without the third seed"

start 3
for i in 1 2 3; do wait_for 30 settled $i 3 || die "node $i is not in a cluster of three"; done
[ "$(clusters_created)" = 1 ] || fail "$(clusters_created) clusters were created"
put_keys 1 before 5

# The node that created the cluster loses its disk, and starts while the others are down.
founder=$(grep -l "a new cluster" "$work"/n*.log)
founder=${founder##*/n} founder=${founder%.log}
for i in 1 2 3; do stop_node $i; done
rm -r "$work/d$founder" "$work/n$founder.log"
start "$founder"
says "$founder" "does not answer at"
for i in 1 2 3; do [ $i = "$founder" ] || start $i; done
wait_for 30 ts "$founder" get before/0 || fail "the empty node does not join the old cluster"
check_keys "$founder" before 5
[ "$(clusters_created)" = 0 ] || fail "a second cluster was created"

toystored --data "$work/bad" --expect 0 2>"$work/out"
[ $? = 2 ] && grep -q -- "--expect 0: must be a number" "$work/out" || fail "--expect 0: $(cat "$work/out")"
mkdir "$work/m"
mount.toystore "$work/m" --seed "$(host 1)" --expect 3 2>"$work/out" && fail "a client takes --expect"
grep -q "only a storage node" "$work/out" || fail "a client with --expect: $(cat "$work/out")"
