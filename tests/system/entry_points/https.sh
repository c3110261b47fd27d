#!/usr/bin/env bash
# The cluster's HTTPS certificate is trusted by clients with and without Ed25519, and by a ca.crt
# that has only the members' authority. S3 has a certificate of its own, and Prometheus a password.
. "$(dirname "$0")/../lib.sh"
address=10.77.0.1
ip addr add $address/32 dev lo || die "no address beyond loopback"
secret_file=$work/secret
(umask 077 && toystore secret >"$secret_file")
toystore --secret-file "$secret_file" secret --client "$work/client" >/dev/null || die "no ca.crt"
password=$(toystore --secret-file "$secret_file" secret --http)
issue() { # NAME: writes NAME.pem, and its authority NAME.crt
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj "/CN=$1" -days 2 \
        -addext subjectAltName=IP:$address -keyout "$work/$1.key" -out "$work/$1.crt" 2>/dev/null
    cat "$work/$1.key" "$work/$1.crt" >"$work/$1.pem"
}
issue s3
start_node 1 --secret-file "$secret_file" --http $address:8080 --s3 $address:443 --s3-cert "$work/s3.pem"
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

answers_with() { # STATUS AUTHORITY PORT/PATH [CURL OPTIONS]
    [ "$(curl -sS --noproxy '*' --path-as-is -o /dev/null -w '%{http_code}' --cacert "$work/$2" "${@:4}" \
        "https://$address:$3")" = "$1" ]
}
answers_with 403 s3.crt 443/ || fail "S3 does not have its own certificate"
issue renewed
mv "$work/renewed.pem" "$work/s3.pem"
wait_for 10 answers_with 403 renewed.crt 443/ || fail "S3 keeps its old certificate"
issue http
start_node 2 --secret-file "$secret_file" --http $address:8081 --http-cert "$work/http.pem" \
    --s3 $address:9000 --s3-cert "$work/s3.pem"
wait_for 20 answers_with 401 http.crt 8081/ || fail "HTTP does not have the certificate of --http-cert"
answers_with 403 renewed.crt 9000/ || fail "--http-cert overrides --s3-cert"

metrics=$(toystore --secret-file "$secret_file" secret --http --metrics)
ts 1 put file private
for path in metrics health; do
    wait_for 20 answers_with 200 client/ca.crt 8080/.toystore/$path -u "$metrics" || fail "Prometheus cannot read $path"
done
for path in "" file "file?versions" .toystore/{,status,members,cluster,tree/,metrics/../../file}; do
    answers_with 403 client/ca.crt "8080/$path" -u "$metrics" || fail "Prometheus may read /$path"
done
for method in PUT DELETE POST; do
    answers_with 403 client/ca.crt 8080/.toystore/metrics -u "$metrics" -X $method || fail "Prometheus may $method"
done
reader=$(toystore --secret-file "$secret_file" secret --http --read-only)
for wrong in "toystore:${metrics#*:}" "r/:${metrics#*:}" "metrics:${reader#*:}" metrics:; do
    answers_with 401 client/ca.crt 8080/.toystore/metrics -u "$wrong" || fail "another name's password is accepted"
done
toystore --secret-file "$secret_file" secret --metrics --client "$work/no" 2>/dev/null && fail "--metrics is ignored"

# Another secret has another authority.
(umask 077 && toystore secret >"$work/other-secret")
toystore --secret-file "$work/other-secret" secret --client "$work/other" >/dev/null
like_a_browser "$work/other/ca.crt" && fail "the authority of another cluster is trusted"
true
