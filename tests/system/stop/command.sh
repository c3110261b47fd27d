#!/usr/bin/env bash
# The node stops while commands replace and remove files. A later check on their machine finishes their cleanups.
# shellcheck source=tests/system/stop/common.sh
. "$(dirname "$0")/common.sh"

# The node has another state directory, as if it were on another machine.
start_elsewhere() { XDG_STATE_HOME=$work/state-of-node start_cluster 1; }
start_elsewhere
keep_no_snapshots "$(host 1)"
head -c 100000 /dev/urandom >"$work/content"
churn() { # NAME
    while [ ! -e "$work/end" ] && ts 1 put "$1" <"$work/content" && ts 1 put "$1" <"$work/content" && ts 1 rm "$1"; do
        touch "$work/ready-$1"
    done 2>/dev/null
}
lists() { find "$XDG_STATE_HOME" -path '*/.leftovers/*' -type f 2>/dev/null | grep .; }

# A stop must hit a command between two of its requests.
for ((round = 0; round < 40; round++)); do
    rm -f "$work/end" "$work"/ready-*
    commands=()
    for name in a b c d; do
        churn "$round$name" &
        commands+=($!)
    done
    wait_for 30 test -e "$work/ready-${round}d" || die "the commands make no progress"
    touch "$work/end"
    stop_node 1 || fail "the node ends with status $?"
    start_elsewhere
    wait "${commands[@]}"
    [ "$(lists | wc -l)" -lt 3 ] || break
done
lists >/dev/null || die "no command has left anything, so this test shows nothing"
is_tidy 1 || fail "the check has findings"
! lists || fail "a list of cleanups stays"
