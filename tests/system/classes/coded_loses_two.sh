#!/usr/bin/env bash
# Coded files and their clones survive the destruction of two of six nodes, which SEED chooses, and
# then of two more, once the first ones are replaced and while a further node joins.
# shellcheck source=tests/system/classes/common.sh
. "$(dirname "$0")/common.sh"
seed=${SEED:-$RANDOM}
repeat="SEED=$seed $0"
RANDOM=$seed
nodes=(1 2 3 4 5 6)
toystore() { command toystore --node "$(host "${nodes[0]}")" "$@"; }

start_cluster 6 "${options[@]}"
says 0 "any 2 nodes" config stripe 4
wait_for 120 settled 1 6 || die "the stripe does not settle"
start_mount m --seed "$(host 1)" --probe-interval 500
mkdir "$work/m/archive"
says 0 "" class archive coded
random_file data $((24 * MIB + 200000))
is_coded_by archive cp "$work/data" "$work/m/archive/file"
cp "$work/m/archive/file" "$work/m/archive/clone"
sync "$work"/m/archive/{file,clone}
umount "$work/m"
wait "${pid_of[m]}"
unset "pid_of[m]"

is_well() { # every shard and every name is written
    local node
    for node in "${nodes[@]}"; do
        ts "$node" status --wait 5 >/dev/null && settled "$node" 6 || return
    done
}

is_joining() { [ "$(toystore status --json | json_number layout_members)" = 7 ]; }
start_newcomer() { start_node "$1" --seed "$(host "${nodes[0]}")" "${options[@]}"; }

replace_two() { # FIRST_NEW_NODE [during-join]
    local dead=() at i
    wait_for 120 is_well || die "the cluster is not well"
    if [ $# = 2 ]; then
        start_newcomer "$1"
        wait_for 60 is_joining || die "node $1 does not join"
    fi
    for i in 0 1; do
        at=$((RANDOM % ${#nodes[@]}))
        dead+=("${nodes[at]}")
        nodes=("${nodes[@]:0:at}" "${nodes[@]:at+1}")
    done
    echo "destroying nodes ${dead[*]}"
    for i in "${dead[@]}"; do
        kill_node "$i"
        rm -rf "$work/d$i"
    done
    for i in 0 1; do
        [ -n "${pid_of[$(($1 + i))]:-}" ] || start_newcomer $(($1 + i))
        nodes+=($(($1 + i)))
    done
    for i in "${dead[@]}"; do
        wait_for 120 toystore remove "n$i" --force --accept-loss --no-wait || die "n$i stays"
    done
    wait_for 180 is_well_but_for_removals || die "the cluster does not recover: $(toystore status)"
    holds data archive/file archive/clone
}

# The removals may have lost the last writes, but no node may find a file unreadable.
is_well_but_for_removals() {
    local losses last
    losses=$(toystore losses --json) || [ $? = 1 ] || return 1
    ! grep -qE '"cause": "(unreadable|snapshot)"' <<<"$losses" || fail "files are lost: $losses"
    last=$(json_number last <<<"$losses")
    [ "$last" = 0 ] || toystore losses --acknowledge "$last"
    is_well
}

replace_two 7
replace_two 9 during-join
