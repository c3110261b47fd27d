# shellcheck shell=bash
# What the tests of an orderly stop share.
stop_tests=$(realpath "$(dirname "${BASH_SOURCE[0]}")")
# shellcheck source=/dev/null
. "$stop_tests/../s3/lib.sh"
: "${work:?}"

# shellcheck disable=SC2034
servers=(--http "$(host 1):8080" --s3 "$(host 1):9000")

# start_clients NAME COMMAND [ARGUMENT...]: runs clients.py until end_clients.
start_clients() {
    rm -f "$work/$1".*
    python3 "$stop_tests/clients.py" "$(host 1)" "$work/$1" "${@:2}" >>"$work/clients.log" 2>&1 &
    pid_of[$1]=$!
    wait_for 60 test -e "$work/$1.ready" || die "the clients '$1' make no progress"
}
end_clients() {
    touch "$work/$1.end"
    wait "${pid_of[$1]}" || fail "the clients '$1' fail"
    unset "pid_of[$1]"
}

# is_tidy NODE: a check finds nothing, not even a leaked chunk.
is_tidy() {
    ts "$1" check --json | python3 -c '
import json, sys
findings = json.load(sys.stdin)["findings"]
sys.exit(json.dumps(findings[:5]) if findings else 0)'
}
