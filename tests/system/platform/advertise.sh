#!/usr/bin/env bash
# --advertise: a node and a mount listen on one address, and the others reach them only through a
# port forwarder at another, as with a published port of a container. With a secret, so with TLS.
. "$(dirname "$0")/../lib.sh"
secret_file=$work/secret
(umask 077 && toystore secret >"$secret_file")

forward() { # NAME FROM TO: RPC from port 13001 to 3001, gossip from 17946 to 7946
    python3 "$(dirname "$0")/forward.py" "$2" "$3" 13001:3001 17946:7946 >"$work/$1.log" 2>&1 &
    pid_of[$1]=$!
    wait_for 10 grep -q ready "$work/$1.log" || die "the forwarder does not start"
}
is_known_at() {
    ts 1 --json members | grep -qF "\"host\": \"$(host "$1")\", \"rpc_port\": 13001, \"gossip_port\": 17946"
}
outside=(--advertise-rpc-port 13001 --advertise-gossip-port 17946 --secret-file "$secret_file")

# Node 2 lists its own advertised address as a seed, as identical configurations do.
forward nat2 "$(host 12)" "$(host 2)"
seeds=(--seed "$(host 1)" --seed "$(host 12):17946" --expect 2)
start_node 1 "${seeds[@]}" --secret-file "$secret_file"
start_node 2 "${seeds[@]}" --advertise "$(host 12)" "${outside[@]}"
for i in 1 2; do wait_for 30 settled $i 2 || die "node $i is not in a cluster of two"; done
is_known_at 12 || fail "members: $(ts 1 --json members)"
grep -q "connection to 3001" "$work/nat2.log" || fail "no request went through the forwarder"

forward nat3 "$(host 13)" "$(host 3)"
start_mount m --seed "$(host 1)" --host "$(host 3)" --advertise "$(host 13)" "${outside[@]}"
echo hello >"$work/m/file" || fail "write"
[ "$(ts 2 get file)" = hello ] || fail "get"
is_known_at 13 || fail "the mount's address: $(ts 1 --json members)"

# Without --host it listens on every address.
toystored --data "$work/d4" --advertise "$(host 4)" --rpc-port 3004 --gossip-port 7004 \
    --seed "$(host 1)" --secret-file "$secret_file" >"$work/n4.log" 2>&1 &
pid_of[4]=$!
wait_for 30 settled 1 3 || fail "a node that listens on every address does not join"
[ "$(toystore --secret-file "$secret_file" --node "$(host 40):3004" get file)" = hello ] ||
    fail "it does not listen on every address"

toystored --data "$work/bad" --advertise 0.0.0.0 2>"$work/out" && fail "0.0.0.0 is advertised"
grep -q -- "--advertise 0.0.0.0: give the address" "$work/out" || fail "it says: $(cat "$work/out")"
