#!/usr/bin/env bash
# What all S3 requests have in common: signatures, payloads, limits, unsupported features, host
# names, HTTPS and metrics; and the options, on a node and on a mount.
# shellcheck source=tests/system/s3/lib.sh
. "$(dirname "$0")/lib.sh"

refused() { # MESSAGE OPTION...
    local message=$1 status
    shift
    timeout 60 toystored --store memory --host "$(host 9)" "$@" 2>"$work/error"
    status=$?
    if [ $status = 0 ] || ! grep -qF -- "$message" "$work/error"; then
        fail "$*: status $status, $(cat "$work/error")"
    fi
}

start_s3_cluster 1 --http 8001 --s3-domain s3.example.org
refused "--s3 host:9000: must be [ADDR:]PORT" --s3 host:9000
refused "Address already in use" --http 8009 --s3 "$(s3_address 1)"
refused "--s3-domain needs --s3" --s3-domain s3.example.org
refused "--s3-cert needs --s3" --s3-cert "$work/none"
refused "--s3-cert $work/none" --s3 9009 --s3-cert "$work/none"
refused "must be a host name" --s3 9009 --s3-domain http://s3.example.org
refused "--http-cert $work/none" --s3 9009 --http-cert "$work/none"

openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=s3 -days 2 \
    -addext subjectAltName=IP:127.0.0.1 -keyout "$work/key.pem" -out "$work/ca.pem" 2>/dev/null
cat "$work/ca.pem" "$work/key.pem" >"$work/s3.pem"
start_mount m --seed "$(host 1)" --s3 9443 --http-cert "$work/s3.pem"
mkdir "$work/m/bucket"

python3 "$s3_tests/request_checks.py" "$(s3_address 1)" "${pid_of[1]}" "$work" || fail "request_checks.py"

# A node stops cleanly although an upload is waiting for its body.
python3 -c '
import sys
from s3client import Client
client = Client(sys.argv[1])
target, headers, _ = client.sign("PUT", "/bucket/unfinished")
upload = client.begin("PUT", target, {**headers, "content-length": 50 << 20})
upload.send(bytes(20 << 20))
print("sent", flush=True)
upload.sock.recv(1)' "$(s3_address 1)" >"$work/upload" 2>/dev/null &
pid_of[upload]=$!
wait_for 60 grep -q sent "$work/upload" || fail "the upload does not start"
umount "$work/m" || fail "umount"
wait "${pid_of[m]}" || fail "the mount ends with status $?"
stop_node 1 || fail "the node ends with status $?"
