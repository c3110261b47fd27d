#!/usr/bin/env bash
# The cluster's HTTPS certificate is trusted by clients with and without Ed25519, and by a ca.crt
# that has only the members' authority.
. "$(dirname "$0")/../lib.sh"
address=10.77.0.1
ip addr add $address/32 dev lo || die "no address beyond loopback"
secret_file=$work/secret
(umask 077 && toystore secret >"$secret_file")
toystore --secret-file "$secret_file" secret --client "$work/client" >/dev/null || die "no ca.crt"
password=$(toystore --secret-file "$secret_file" secret --http)
start_node 1 --secret-file "$secret_file" --http $address:8080
wait_for 20 settled 1 1 || die "node 1 does not come up"

awk -v to="$work/authority" '/BEGIN/ { n++ } { print >(to n) }' "$work/client/ca.crt"
for_browsers=$work/authority1 # they import the first certificate of a file
of_members=$work/authority2
openssl x509 -in "$for_browsers" -noout -text | grep -q "NIST CURVE: P-256" || fail "the first authority is not P-256"
openssl x509 -in "$of_members" -noout -subject | grep -q "toystore members" || fail "the second is not the members'"

like_a_browser() { # AUTHORITY
    openssl s_client -connect $address:8080 -CAfile "$1" -verify_ip $address -verify_return_error \
        -sigalgs ecdsa_secp256r1_sha256:rsa_pss_rsae_sha256 "${@:2}" </dev/null >"$work/handshake" 2>&1
}
for version in -tls1_2 -tls1_3; do
    like_a_browser "$for_browsers" $version || fail "a browser refuses the certificate: $(tail -n 5 "$work/handshake")"
done
like_a_browser "$of_members" && fail "a browser is shown an Ed25519 signature"
for trusted in "$of_members" "$work/client/ca.crt"; do
    for version in 1.2 1.3; do
        curl -sSf --noproxy '*' --tls-max $version --cacert "$trusted" -u "toystore:$password" \
            "https://$address:8080/.toystore/health" >/dev/null || fail "curl with $trusted and TLS $version"
    done
done

# Another secret has another authority.
(umask 077 && toystore secret >"$work/other-secret")
toystore --secret-file "$work/other-secret" secret --client "$work/other" >/dev/null
like_a_browser "$work/other/ca.crt" && fail "the authority of another cluster is trusted"
true
