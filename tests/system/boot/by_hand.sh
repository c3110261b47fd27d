#!/usr/bin/env bash
# Without systemd or a configuration file: nodes and mounts wait for their address, a mount leaves the ports of
# a stopped node alone and keeps its own across a kill, and a new disk that is dead does not stop a node.
# shellcheck source=/dev/null
. "$(dirname "$0")/../lib.sh"
: "${work:?}"
declare -A pid_of
listens() { ss -ltnH "src $1" | grep -q .; }
says() { wait_for 30 grep -q "$2" "$work/$1.log" || fail "$1 does not say: $2"; }
port_of() { json_number rpc_port < <(tr -d ' \n' <"$work/$1/.toystore/members" | tr '{' '\n' | grep "\"name\":\"$1\".*\"alive\""); }

# ---- no address yet ----
hostname=$(uname -n)
printf '127.0.0.1 localhost %s\n127.0.1.1 own\n' "$hostname" >"$work/hosts"
echo "hosts: files" >"$work/nsswitch.conf"
mount --bind "$work/hosts" /etc/hosts && mount --bind "$work/nsswitch.conf" /etc/nsswitch.conf || die "cannot replace the name service"
start_waiting() { # NAME OPTION...
    toystored --store memory "${@:2}" >"$work/$1.log" 2>&1 &
    pid_of[$1]=$!
    says "$1" "waiting for the network"
}
start_waiting by_host --host own --rpc-port 3002 --gossip-port 7002
start_waiting by_own_seed --seed own --rpc-port 3003 --gossip-port 7003
start_waiting by_name --seed "$hostname" --seed late --rpc-port 3004 --gossip-port 7004
start_waiting stopped --seed 192.0.2.1
stop_node stopped || fail "SIGTERM ends a waiting node with $?"
listens 127.0.0.0/8 && fail "a node without an address listens on the loopback"
mkdir "$work/early"
timeout 30 mount.toystore "$work/early" --seed 192.0.2.1 -o timeout=1 2>"$work/early.log"
[ $? = 32 ] || fail "a mount without an address does not give up after its timeout"
mount.toystore "$work/early" --seed 192.0.2.1:7002 -o timeout=1,retry 2>"$work/early.log" &
retrying=$!
says early "trying again"
ip address add 192.0.2.1/24 dev lo
echo "192.0.2.1 late" >>"$work/hosts"
for port in 3002 3003 3004; do
    wait_for 30 listens "192.0.2.1:$port" || fail "nothing listens on 192.0.2.1:$port"
done
wait_for 60 answers "$work/early" || die "-o retry does not mount"
wait $retrying || fail "-o retry ends with $?"
timeout 20 mount.toystore "$work/early" --seed 192.0.2.1:7002 -o retry 2>/dev/null
[ $? = 32 ] || fail "-o retry does not give up where a toystore is mounted"
umount "$work/early"
for name in by_host by_own_seed by_name; do stop_node $name; done
mount.toystore "$work/early" -f -o retry 2>/dev/null
[ $? = 1 ] || fail "-o retry is accepted with -f"

# ---- the ports of a node that is down ----
start_cluster 3
stop_node 3
start_mount member --name member --seed "$(host 1)" --host "$(host 3)"
start_node 3
wait_for 30 settled 3 3 || die "a mount has taken the ports of a stopped node"
stop_node 3
# The seed that is this address shows it too, while no other node answers.
mkdir "$work/seeded"
mount.toystore "$work/seeded" -f --seed "$(host 3)" --host "$(host 3)" 2>"$work/seeded.log" &
# shellcheck disable=SC2034 # lib.sh ends it
pid_of[seeded]=$!
says seeded "waiting for a seed"
start_node 3
wait_for 30 answers "$work/seeded" || die "a mount has taken the ports of its seed"

# ---- the ports after a kill, when the default ones have become free ----
start_mount first --name first --seed "$(host 1)" --host "$(host 9)"
start_mount second --name second --seed "$(host 1)" --host "$(host 9)"
[ "$(port_of first)" = 3001 ] || fail "a mount on a machine of its own has the port $(port_of first)"
port=$(port_of second)
((port >= 21000 && port <= 21199)) || fail "the second mount has the port $port"
stop_node first
kill_node second
start_mount second --name second --seed "$(host 1)" --host "$(host 9)"
listens "$(host 9):$port" || fail "a killed mount does not return to its port"

# ---- a new disk that fails every call ----
mkdir "$work/dead"
mount -i -t fuse -o fd=9,rootmode=40000,user_id=0,group_id=0 dead "$work/dead" 9<>/dev/fuse || die "no dead disk"
stop_node 2
start_node 2 --disk "$work/dead" --disk "$work/good"
is_absent() { ts 2 disks | grep '/dead .* absent '; }
wait_for 30 is_absent || fail "a dead disk stops the node"
umount "$work/dead"
says n2 "/dead is absent: it is not mounted"
[ ! -e "$work/dead/DISK" ] || fail "the directory below a dead disk has become a disk"
