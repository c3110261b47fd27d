#!/usr/bin/env bash
# costs.sh [FILES [NODES]]: counts the requests that the protection of open files adds to the release of protocol
# version 8, by default for 10,000 files of 40 KB. The counts include background requests. The default is one node,
# because hedged requests make the counts of three depend on the machine's load.
# shellcheck source=tests/system/open_files/common.sh
. "$(dirname "$0")/common.sh"
# shellcheck source=tests/system/lib/removal_cost.sh
. "$system_tests/lib/removal_cost.sh"
files=${1:-10000} nodes=${2:-1}
old=$("$here/../upgrade/build_release.sh" "$BUILD" 8) || exit
ulimit -n $((files + 100)) || die "the limit of open files is too low"
declare -A cost

has_no_chunks() { [ "$(ts 1 status --json 2>/dev/null | json_number chunks)" = 0 ] || { sleep 1 && false; }; }
served() {
    local i sum=0
    for ((i = 1; i <= nodes; i++)); do
        sum=$((sum + $(ts $i status --json 2>/dev/null | json_number requests_served)))
    done
    echo $sum
}
count_removal() { # ROW COMMAND...
    local before
    before=$(served)
    "${@:2}" 2>>"$work/commands.log" || die "${*:2} fails"
    wait_for 600 has_no_chunks || die "${*:2} does not free the space"
    cost[$1]=$(($(served) - before))
}

measure() { # BUILD-NAME
    local row count i
    start_cluster "$nodes" --partitions 16 "${production_probes[@]}" --handoff-interval 1000
    keep_no_snapshots "$(host 1)"
    add_mount m "${production_probes[@]}"
    create_chunked_files "$files" || die "the files cannot be created"
    add_mount b "${production_probes[@]}" -o cache=none # renewals of leases would vary the counts
    python3 "$here/count_opens.py" "$b" >"$work/counts" || die "the files cannot be read"
    while read -r row count; do cost[$1.$row]=$count; done <"$work/counts"
    unmount b
    count_removal "$1.rm_in_a_mount" rm -r "$work/m/tree"
    create_chunked_files "$files" || die "the files cannot be created"
    count_removal "$1.toystore_rm_-r" ts 1 rm -r tree
    unmount m
    for ((i = 1; i <= nodes; i++)); do stop_node $i; done
    rm -r "$work"/d[0-9] "$XDG_STATE_HOME"
}
PATH=$old:$PATH measure old
measure new

# compare ROW ALLOWED: the new build may take so many requests more.
compare() {
    printf '%-20s %9s %9s\n' "${1//_/ }" "${cost[old.$1]}" "${cost[new.$1]}"
    ((${cost[new.$1]} <= ${cost[old.$1]} + $2)) || fail "$1 takes over $2 requests more than before"
}
printf '%-20s %9s %9s\n' requests 0.4.0 now
background=$((2 * nodes)) # the variation of a mount's idle requests
list_put=$((2 * nodes))   # the requests of one put
compare closed_after_1_s $background
# The last files are announced in five steps, which put each list once, and the newest one again.
compare after_the_opens $(((files / 2048 + 6) * list_put))
compare idle_10_s $background
compare reads $((10 * background)) # of 1,000 files, in several seconds
compare closes $(((files / 2048 + 3) * 2 * list_put)) # each list, and the signal
compare rm_in_a_mount $((${cost[old.rm_in_a_mount]} / 20))
compare toystore_rm_-r $((${cost[old.toystore_rm_-r]} / 20))
