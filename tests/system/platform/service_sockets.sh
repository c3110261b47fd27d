#!/usr/bin/env bash
# With only the address families that the systemd unit allows, a node still finds the machine's
# addresses: it listens on one for a host name that means 127.0.1.1, and its certificate names it.
. "$(dirname "$0")/../lib.sh"
unit=$(dirname "$0")/../../../fs/service/toystored.service
address=10.77.0.1
ip addr add $address/32 dev lo || die "cannot add an address"
echo "127.0.1.1 machine" >"$work/hosts"
mount --bind "$work/hosts" /etc/hosts || die "cannot replace /etc/hosts"
secret=(--secret-file "$work/secret")
(umask 077 && toystore secret >"$work/secret")
password=$(toystore "${secret[@]}" secret --http) || die "there is no password"
mkdir "$work/client"
toystore "${secret[@]}" secret --client "$work/client" >/dev/null || die "there is no ca.crt"

"$BUILD/tests/system/platform/only_families" "$(sed -n 's/^RestrictAddressFamilies=//p' "$unit")" \
    toystored --data "$work/d1" --host machine "${secret[@]}" --http 0.0.0.0:8080 >"$work/n1.log" 2>&1 &
pid_of[1]=$!
wait_for 10 toystore "${secret[@]}" --node $address status || die "the node does not listen on $address"
curl -sSf --noproxy '*' --cacert "$work/client/ca.crt" -u "toystore:$password" \
    https://$address:8080/.toystore/health || fail "the certificate does not name $address"
