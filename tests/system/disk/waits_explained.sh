#!/usr/bin/env bash
# Every command that waits says for what within ten seconds, on standard error, also into a file.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"

declare -A expected
commands=()
# begin NAME NODE WORDS COMMAND...: starts a command whose standard error must come to have WORDS.
begin() {
    expected[$1]=$3
    toystore --node "$(host "$2")" "${@:4}" >"$work/$1.out" 2>"$work/$1.err" </dev/null &
    commands+=($!)
}
have_explained() {
    local name status=0
    for name in "${!expected[@]}"; do
        grep -q "^toystore: waiting for ${expected[$name]}" "$work/$name.err" ||
            { echo "$name: $(cat "$work/$name.err")" && status=1; }
    done
    return $status
}
# is_quiet MS NODE COMMAND...: the command succeeds after at least MS, and announces no wait.
is_quiet() {
    local said began_us=${EPOCHREALTIME/[.,]/}
    said=$(ts "${@:2}" 2>&1 >/dev/null) || fail "$3 fails: $said"
    ((${EPOCHREALTIME/[.,]/} - began_us >= $1 * 1000)) || fail "$3 has not waited for $1 ms"
    [[ $said != *waiting* ]] || fail "a short wait of $3 is announced: $said"
}
is_missed() { ts 1 status 2>&1 | grep "n3 does not answer"; }

start_cluster 3 --partitions 16
start_node 5 --seed "$(host 5)" --cluster other --partitions 16
wait_for 20 settled 5 1 || die "node 5 does not come up"
put_keys 1 k 5
is_quiet 0 1 repair
is_quiet 0 1 check
is_quiet 0 1 snapshot s
# Those may not wait at all. The next two do: for a goal, and for a node that does not answer.
is_quiet 2000 1 top 2
kill -STOP "${pid_of[5]}"
(sleep 2 && kill -CONT "${pid_of[5]}") &
is_quiet 1000 5 ls
wait $!
stop_node 3
wait_for 30 is_missed || die "n3 is not missed"
kill -STOP "${pid_of[5]}"

begin status 1 "the cluster to become healthy: n3 does not answer" status --wait 60 --json
begin connect 9 "the cluster to become healthy: no node answers" status --wait 60
begin replace 1 "n4 to join the ring" replace n3 n4
begin top 1 "the end of the measurement" top 30
for command in "get k" "ls" "du" "check" "repair" "disks" "snapshot t" "history --forget k"; do
    # shellcheck disable=SC2086
    begin "${command%% *}" 5 "the node at $(host 5) to complete a request" $command
done
wait_for 10 have_explained || fail "a command waits in silence"
[ ! -s "$work/status.out" ] || fail "the wait is mixed into the JSON: $(cat "$work/status.out")"
kill -TERM "${commands[@]}" 2>/dev/null
kill -CONT "${pid_of[5]}"
