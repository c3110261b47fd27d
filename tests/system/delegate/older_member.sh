#!/usr/bin/env bash
# No directory is delegated while an older member, which would not recall it, is in the cluster.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
TOYSTORED=$BUILD/tests/system/toystored_old start_cluster 1
start_mount h --seed "$(host 1)" -o delegate

delegates() {
    mktemp -d "$work/h/tree.XXXXXX" >/dev/null &&
        [ "$(json_number delegations <"$work/h/.toystore/status")" -gt 0 ]
}

! delegates || fail "a directory is delegated beside an older member"
mkdir "$work/h/early" && echo data >"$work/h/early/file"
[ "$(ts 1 get early/file)" = data ] || fail "the older node misses a closed file"

stop_node 1 || fail "the older node does not stop"
start_node 1
wait_for 60 delegates || fail "no directory is delegated after the upgrade"
