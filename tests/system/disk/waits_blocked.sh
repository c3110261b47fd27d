#!/usr/bin/env bash
# A node answers, but its data directory is gone. A repair and a decommission cannot finish, so both
# name that node while they wait, and then fail.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"

is_noticed() { ts 1 status 2>&1 | grep "n3 .*its data directory"; }
names_n3() { grep "^toystore: waiting for .*: n3 " "$work/err"; }

# must_fail NODE WORDS COMMAND...
must_fail() {
    timeout 100 toystore --node "$(host "$1")" "${@:3}" >"$work/out" 2>"$work/err" </dev/null &
    local command=$!
    wait_for 10 names_n3 || fail "$3 does not name n3: $(cat "$work/err")"
    wait $command
    local status=$?
    [ $status = 1 ] || fail "$3: status $status: $(cat "$work/err")"
    grep -q "$2: n3 " "$work/err" || fail "$3 does not give the cause: $(cat "$work/err")"
    ! grep -q "^toystore: " "$work/out" || fail "$3 has messages on standard output"
}

skip_final_check "a data directory is destroyed on purpose"
start_cluster 4 --partitions 16
put_keys 1 k 40
rm -r "${work:?}/d3/"*
wait_for 60 is_noticed || die "status does not notice"
put_keys 1 later 40
must_fail 1 "cannot finish the repair" repair
must_fail 4 "no progress for 60 s" leave
