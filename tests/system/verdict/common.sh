# shellcheck shell=bash
# Helpers for the tests of the cluster's verdict.
# shellcheck source=/dev/null
. "$(dirname "$0")/../lib.sh"
: "${work:?}"

# says STATUS PATTERN [OPTION...]: `toystore status` at node 1 exits with STATUS, and prints a line that
# matches. It says that all is well only if that is the pattern.
says() {
    local wanted=$1 pattern=$2 status
    shift 2
    ts 1 status "$@" >"$work/said" 2>&1
    status=$?
    grep '^toystore: ' "$work/said"
    [ "$status" = "$wanted" ] && grep -qE -- "$pattern" "$work/said" &&
        { [ "$pattern" = 'all is well' ] || ! grep -q 'all is well' "$work/said"; }
}
comes_to_say() { wait_for 60 says "$@" || fail "status does not exit with $1 and say '$2'"; }
has_said() { grep -qE -- "$1" "$work/said" || fail "status does not say '$1': $(cat "$work/said")"; }

# agree EXPECTED I...: the command, the route and the metrics of each member I give the same verdict, and
# agree.py prints it as EXPECTED. Member I serves HTTP on port 8001 of its address.
agree() {
    local expected=$1 i hosts=() got
    shift
    for i in "$@"; do hosts+=("$(host "$i")"); done
    got=$(python3 "$(dirname "$0")/agree.py" "${hosts[@]}") && echo "$got" && [ "$got" = "$expected" ]
}
come_to_agree() { wait_for 90 agree "$@" || fail "the members do not agree on '$1'"; }
