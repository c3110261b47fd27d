#!/usr/bin/env bash
# Nodes and seeds by name: a name with several addresses, of which one answers; and a machine's own
# name, which Debian's /etc/hosts has mean 127.0.1.1.
. "$(dirname "$0")/../lib.sh"
ip address add 10.9.9.1/24 dev lo || die "no address that other machines could know"
two=(10.9.9.4 10.9.9.5)
cat >"$work/hosts" <<END
127.0.0.1 localhost
127.0.1.1 own.example own
${two[0]} two
${two[1]} two
END
mount --bind "$work/hosts" /etc/hosts || die "no /etc/hosts of our own"

start_at() { # I [options]: node I, by a name or an address
    local i=$1
    shift
    toystored --data "$work/d$i" --name "n$i" --probe-interval 200 --handoff-interval 200 "$@" >>"$work/n$i.log" 2>&1 &
    pid_of[$i]=$!
}
settled_at() { # ADDRESS MEMBERS
    [ "$(toystore --node "$1" status --json 2>/dev/null | json_number layout_members)" = "$2" ]
}
host_of() { # NAME: as the others know the member
    toystore --node 10.9.9.1 members --json | tr -d ' \n' | tr '{' '\n' | grep "\"name\":\"$1\"" | grep -o '"host":"[^"]*"'
}

# By its own name: found at the address that others know, and here by that name as before.
start_at 1 --host own
wait_for 20 settled_at 10.9.9.1 1 || die "a node with --host OWN-NAME is not found at this machine's address"
wait_for 5 settled_at own 1 || fail "a node with --host OWN-NAME is not found by that name here"
[ "$(host_of n1)" = '"host":"10.9.9.1"' ] || fail "others are told that n1 is at $(host_of n1)"

# The node behind a name's last address is found. (The resolver sorts them.)
last=$(getent ahostsv4 two | awk '$2 == "STREAM" {at = $1} END {print at}')
start_at 2 --host "$last" --seed own
wait_for 20 settled_at "$last" 2 || die "a node does not find its seed by this machine's own name"
start_at 3 --host 10.9.9.3 --seed two
wait_for 20 settled_at 10.9.9.3 3 || fail "a node does not try all addresses of its seed's name"

# All machines have the same list of seeds, and no --host: this one is in it by its own name.
start_at 4 --seed own --seed two --rpc-port 3004 --gossip-port 7004
wait_for 20 settled_at 10.9.9.1 4 || die "a node without --host does not join"
[[ $(host_of n4) == '"host":"10.9.9.'* ]] || fail "others are told that n4 is at $(host_of n4)"
wait_for 5 settled_at 127.0.0.1:3004 4 || fail "n4 is not found at 127.0.0.1 any more"

# Who wants the loopback, gets it.
start_at 5 --host localhost --rpc-port 3005 --gossip-port 7005
wait_for 20 settled_at 127.0.0.1:3005 1 || fail "--host localhost is somewhere else"
start_at 6 --host 127.0.1.1 --rpc-port 3006 --gossip-port 7006
wait_for 20 settled_at 127.0.1.1:3006 1 || fail "--host 127.0.1.1 is somewhere else"
