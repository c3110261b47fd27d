#!/usr/bin/env bash
# A running mount outlasts changes to its secret, its certificates and its addresses that no new process would.
# The fallback is a new process too, so such a handover must be refused before the old worker exits.
# shellcheck source=tests/system/handover/common.sh
. "$(dirname "$0")/common.sh"

mkdir "$work/etc"
mount -t tmpfs none "$work/etc" && mkdir "$work/etc/over" "$work/etc/work" &&
    mount -t overlay -o "lowerdir=/etc,upperdir=$work/etc/over,workdir=$work/etc/work" overlay /etc || die "no overlay"
mkdir -p /etc/toystore
default=/etc/toystore/secret
rm -f $default
umask 077
start_cluster 1

# ---- certificates and addresses ----
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -subj /CN=test \
    -keyout "$work/key" -out "$work/certificate" 2>/dev/null || die "no certificate"
cat "$work/key" "$work/certificate" | tee "$work/http.pem" >"$work/s3.pem"
declare -A address_of=([http]=10.9.0.1 [s3]=10.9.0.2)
for server in http s3; do ip address add "${address_of[$server]}/32" dev lo; done
start_mount m --seed "$(host 1)" --host "$(host 2)" --http "${address_of[http]}:8080" --http-cert "$work/http.pem" \
    --s3 "${address_of[s3]}:9000" --s3-cert "$work/s3.pem"
for server in http s3; do
    cp "$work/certificate" "$work/$server.pem"
    refused m "keeps its old version.*--$server-cert .* must contain a certificate and its key"
    cat "$work/key" >>"$work/$server.pem"
    ip address del "${address_of[$server]}/32" dev lo
    refused m "keeps its old version.*--$server ${address_of[$server]}"
    ip address add "${address_of[$server]}/32" dev lo
done
hand_over m || fail "a handover with valid certificates: status $?"
unmount m

# ---- the default secret appears, and disappears ----
start_mount m --seed "$(host 1)"
toystore secret >"$work/secret"
cp "$work/secret" $default
refused m "add the line 'open'"
echo open >>$default
hand_over m || fail "a handover to the first secret: status $?"
rm $default
refused m "now missing or unreadable"
unmount m

# ---- beside --secret-file, the default file is invalid ----
echo open >>"$work/secret"
start_mount m --seed "$(host 1)" --secret-file "$work/secret"
echo short >$default
refused m "keeps its old version.*$default"
rm $default
hand_over m || fail "a handover with --secret-file: status $?"
unmount m
