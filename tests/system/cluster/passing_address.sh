#!/usr/bin/env bash
# A node without --host stays on the address from which its machine reaches the seed: it ignores a brief change, follows
# a lasting one, and returns when that ends. This also holds for a route that changes while all addresses stay.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
seed=10.9.9.1 usual=10.9.9.2 passing=10.9.9.3
route_from() { ip route replace table local local $seed dev lo src "$1"; }
is_at() { toystore --node $seed members --json | tr -d ' \n' | grep -q "\"name\":\"n2\"[^}]*\"host\":\"$1\""; }
arrives_at() {
    wait_for 40 is_at "$1" || die "$2: the node is not at $1"
    toystore --node $seed status --wait 60 >"$work/status.log" 2>&1 || die "$2: the cluster is not healthy"
    [ "$(toystore --node "$1" get greeting)" = hello ] || fail "$2: the node does not serve at $1"
}
restarts() { grep -c "restarting on" "$work/n2.log"; }

ip address add $seed/32 dev lo && ip address add $usual/32 dev lo && route_from $usual || die "no addresses"
start_node 1 --host $seed
toystored --data "$work/d2" --name n2 --seed $seed --probe-interval 200 >"$work/n2.log" 2>&1 &
pid_of[2]=$!
wait_for 30 is_at $usual || die "the node does not join"
toystore --node $seed put greeting hello || die "put"

ip address add $passing/32 dev lo && route_from $passing
sleep 2.5 # the change itself: longer than the time between two checks
route_from $usual
sleep 2.5 # a check sees its end
[ "$(restarts)" = 0 ] || fail "a brief change restarts the node"

route_from $passing
arrives_at $passing "a new route"
route_from $usual
arrives_at $usual "the old route"
route_from $passing
arrives_at $passing "the new route again"
route_from $usual && ip address del $passing/32 dev lo
arrives_at $usual "a lost address"
[ "$(restarts)" = 4 ] || fail "$(restarts) restarts for 4 changes"
