#!/usr/bin/env bash
# Two mounts change a tree while nodes are killed. Whenever they have synced and stopped, a copy is made.
# The full minute of then shows the same, whatever becomes of the tree later; and all that is removed
# comes back.
. "$(dirname "$0")/../lib.sh"
rounds=4
seed=${SEED:-$RANDOM}
repeat="SEED=$seed $0"
start_cluster 5
start_mount a --seed "$(host 1)" -o acl
start_mount b --seed "$(host 2)" -o acl
"$SHORT_MINUTES" "$(host 1)" 2 || die "snapshots cannot be enabled"
has_snapshots() { ts "$1" history | grep -q '\..*\.'; } # with seconds
for i in 1 2 3 4 5; do
    wait_for 60 has_snapshots "$i" || die "node $i has no snapshot that can be read"
done

here=$(dirname "$0")
change() { # MOUNT ROUND COUNT
    python3 "$here/history_load.py" "$work/$1/tree" "$seed$1$2" "$3"
}
# The kernel tells FUSE of no syncfs(2): each file and directory is synced by itself.
sync_tree() { find "$work/$1/tree" ! -type l -exec sync {} +; }
mkdir "$work/a/tree"
wait_for 10 test -d "$work/b/tree" || die "b does not see the tree"
check_snapshot() { # ROUND MOUNT
    local snapshot=$work/$2/.toystore/at/round-$1
    python3 "$here/../lib/manifest.py" "$snapshot/tree" "$work/$1.manifest" >"$work/differences" ||
        fail "$2 shows another tree for round $1: $(head -n 5 "$work/differences")"
}
for ((round = 0; round < rounds; round++)); do
    count=$((round == 0 ? 700 : 150))
    change a $round $count &
    writer_a=$!
    change b $round $count &
    writer_b=$!
    victim=$((round % 4 + 2))
    kill_node $victim
    [ $round = 0 ] || check_snapshot $((round - 1)) a
    start_node $victim
    wait $writer_a || fail "round $round: a program in a had an error"
    wait $writer_b || fail "round $round: a program in b had an error"
    sync_tree a && sync_tree b || fail "round $round: sync"
    cp -a "$work/a/tree" "$work/copy" || fail "round $round: cp"
    ts 1 snapshot "round-$round" || fail "round $round: no snapshot"
    python3 "$here/../lib/manifest.py" "$work/copy" >"$work/$round.manifest"
    rm -r "$work/copy"
    echo "round $round: $(wc -l <"$work/$round.manifest") names"
done
last=$((rounds - 1))
rm -r "$work/b/tree" || fail "the tree cannot be removed"
check_snapshot $last b

# Which snapshots of the deletion are left depends on the machine's speed. history.sh tests the choice among them.
ts 3 undelete --at "round-$last" tree || fail "the tree does not come back"
wait_for 10 test -d "$work/b/tree"
python3 "$here/../lib/manifest.py" "$work/b/tree" "$work/$last.manifest" || fail "it is not as it was"
for ((round = 0; round < last; round++)); do
    check_snapshot $round b
done
