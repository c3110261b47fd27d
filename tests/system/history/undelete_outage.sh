#!/usr/bin/env bash
# After a half deletion, undelete finds the whole tree although a node is down or rolled back. If it cannot
# read an earlier snapshot, it says that the restored tree may be incomplete.
# shellcheck source=tests/system/history/common.sh
. "$(dirname "$0")/common.sh"
start_cluster 3 --partitions 16
says 0 "" config retention none # an automatic snapshot of a half tree would count as a pause

snapshot() { toystore snapshot "$1" >/dev/null || die "no snapshot $1"; }
snapshot_field() { # NAME FIELD
    toystore history --json | python3 -c 'import json, sys
print(*(each[sys.argv[2]] for each in json.load(sys.stdin) if sys.argv[1] in each["names"]))' "$@"
}
create() { for name in 1 2 sub/3 sub/4; do toystore put "$1/$name" "$name" || die "put $1/$name"; done; }
remove() { for name in "${@:2}"; do toystore rm "$1/$name" || die "rm $1/$name"; done; }
finish_deletion() { remove "$1" 2 sub/4 sub ""; }
undelete() { ts "$1" undelete "$2" 2>"$work/said" || fail "undelete $2: status $?: $(cat "$work/said")"; }
has_files() { # TREE COUNT
    local count
    count=$({ toystore ls "$1" && toystore ls "$1/sub"; } | grep -c '^[0-9]')
    [ "$count" = "$2" ] || fail "$1 has $count files instead of $2: $(cat "$work/said")"
}
is_whole() {
    grep -q "cannot check" "$work/said" && fail "undelete cannot check $1: $(cat "$work/said")"
    has_files "$1" 4
}

# Node 3 is later rolled back to this state, in which it has neither the trees nor the snapshots.
stop_node 3
cp -a "$work/d3" "$work/d3.old"
start_node 3
wait_for 30 settled 1 3 || die "node 3 does not come back"

# The trees of each failure are deleted in two steps. The paused ones then stay the same for another snapshot.
trees=(get list down outdated)
paused=(get-paused list-paused)
for tree in "${trees[@]}" "${paused[@]}"; do create "$tree"; done
snapshot whole
for tree in "${trees[@]}" "${paused[@]}"; do remove "$tree" 1 sub/3; done
snapshot half
for tree in "${trees[@]}"; do finish_deletion "$tree"; done
snapshot pause
for tree in "${paused[@]}"; do finish_deletion "$tree"; done

# Only the snapshots before "half" have the whole trees.
relay=8
for request in get list; do
    relay=$((relay + 1))
    python3 "$(dirname "$0")/failing_relay.py" "$(host $relay)" "$(host 1)" $request "$(snapshot_field half us)" >"$work/relay$relay" &
    pid_of[relay$relay]=$!
    wait_for 30 grep -q listening "$work/relay$relay" || die "no relay"
    for tree in $request $request-paused; do
        undelete $relay "$tree"
        has_files "$tree" 2
        grep -q "cannot check whether the snapshot of .* has further files" "$work/said" ||
            fail "undelete does not say that $tree may be incomplete: $(cat "$work/said")"
    done
done

kill_node 3
undelete 1 down
is_whole down

rm -r "$work/d3"
mv "$work/d3.old" "$work/d3"
start_node 3
wait_for 30 settled 3 3 || die "the rolled-back node does not start"
undelete 3 outdated
is_whole outdated

echo "the connection is lost in the middle, and the printed command completes the tree"
create cut
snapshot cut
remove cut 1 2 sub/3 sub/4 sub ""
python3 "$(dirname "$0")/../trees/hook_relay.py" "$(host 11)" "$(host 1)" "kill -9 \$PPID" '*/4' >"$work/relay11" &
pid_of[relay11]=$!
wait_for 30 grep -q listening "$work/relay11" || die "no relay"
ts 11 undelete --at cut cut 2>"$work/said"
[ $? = 4 ] || fail "undelete without a connection: $(cat "$work/said")"
eval "$(grep -o 'toystore undelete --missing .*' "$work/said")" || fail "the advice fails: $(cat "$work/said")"
has_files cut 4
! toystore ls -l cut | grep '^drws' || fail "a directory is still unfinished"
