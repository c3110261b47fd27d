#!/usr/bin/env bash
# Large bodies of HTTP and S3 pass through bulk threads, not through the event loop, and arrive whole,
# with and without TLS. A node stops cleanly while it transfers some.
# shellcheck source=tests/system/s3/lib.sh
. "$(dirname "$0")/../s3/lib.sh"
# shellcheck source=tests/system/lib/threads.sh
. "$system_tests/lib/threads.sh"

openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=s3 -days 2 \
    -addext "subjectAltName=IP:$(host 2)" -keyout "$work/key.pem" -out "$work/ca.pem" 2>/dev/null
cat "$work/ca.pem" "$work/key.pem" >"$work/s3.pem"
for i in 1 2; do count_loop_bytes "$i"; done
start_s3_cluster 1 --http "$(host 1):8001"
start_s3_node 2 --s3-cert "$work/s3.pem"
wait_for 30 settled 2 2 || die "node 2 does not join"

checks() { python3 "$(dirname "$0")/large_bodies.py" "$work" "$(host 1)" "$(host 2)" "$@" || die "large_bodies.py $*"; }
checks
stop_node 1 || fail "node 1 ends with status $?"

# A process that exits does not free the requests that it interrupts.
LSAN_OPTIONS=detect_leaks=0 start_s3_node 1 --http "$(host 1):8001"
wait_for 30 settled 1 2 || die "node 1 does not return"
checks "${pid_of[1]}"
wait "${pid_of[1]}" || fail "node 1 ends with status $?"
unset "pid_of[1]"
stop_node 2 || fail "node 2 ends with status $?"
no_sanitizer_report
