#!/usr/bin/env bash
# Requests to HTTPS and S3 continue after a TLS 1.3 KeyUpdate.
# shellcheck source=tests/system/s3/lib.sh
. "$(dirname "$0")/../s3/lib.sh"

openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=test -days 2 \
    -addext "subjectAltName=IP:$(host 1)" -keyout "$work/key.pem" -out "$work/ca.pem" 2>/dev/null
(umask 077 && cat "$work/ca.pem" "$work/key.pem" >"$work/both.pem")
start_s3_cluster 1 --s3-cert "$work/both.pem" --http "$(host 1):8001" --http-cert "$work/both.pem"
python3 "$(dirname "$0")/key_update.py" "$(host 1)" "$work/ca.pem" || fail "see above"
