#!/usr/bin/env bash
# A node freezes in the middle of several commands. Each gives up 35 s after the node's last progress, and its exit status
# says whether its change may have been made.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
start_cluster 1 "${production_probes[@]}"
start_node 2 --seed "$(host 2)" --cluster other "${production_probes[@]}"
wait_for 20 settled 2 1 || die "node 2 does not come up"
head -c 40M /dev/urandom >"$work/data"
ts 1 put tree/large <"$work/data" && ts 1 backup "$work/tree.tar" tree || die "cannot prepare the files"

# gate NAME BYTES: passes on so many bytes, and the rest once the node is frozen.
gate() {
    head -c "$2"
    : >"$work/$1.begun"
    while [ ! -e "$work/frozen" ]; do sleep 0.1; done
    cat
}
export -f gate
export work

run() { # NAME ARGUMENT...
    local name=$1
    shift
    timeout 70 toystore --node "$(host 1)" "$@" 2>"$work/$name.said"
    echo $? >"$work/$name.status"
}
gate upload 8M </dev/urandom | run upload put upload &
gate commit 40M <"$work/data" | run commit put commit &
head -c 500K "$work/data" | gate small 400K | run small put small &
gate restore 8M <"$work/tree.tar" | run restore restore - restored &
run get get tree/large | gate get 1M >/dev/null &
run backup backup - tree | gate backup 1M >/dev/null &
run mirror mirror tree --state "$work/state" -- bash -c "stdbuf -o0 bash -c 'gate mirror 1M' | toystore --node $(host 2) receive copy" &

declare -A expected=([upload]=3 [commit]=4 [small]=4 [restore]=4 [get]=3 [backup]=3 [mirror]=3)
for name in "${!expected[@]}"; do
    wait_for 60 test -e "$work/$name.begun" || fail "$name does not begin: $(cat "$work/$name.said")"
done
kill -STOP "${pid_of[1]}"
: >"$work/frozen"
for name in "${!expected[@]}"; do
    wait_for 80 test -s "$work/$name.status"
    [ "$(cat "$work/$name.status")" = "${expected[$name]}" ] && grep -q "does not answer" "$work/$name.said" ||
        fail "$name: status $(cat "$work/$name.status"), $(cat "$work/$name.said")"
done
grep -q "nothing was stored" "$work/upload.said" || fail "upload says: $(cat "$work/upload.said")"
kill -CONT "${pid_of[1]}"
! ts 1 get upload >/dev/null || fail "the upload was stored after all"
