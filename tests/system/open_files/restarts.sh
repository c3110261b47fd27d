#!/usr/bin/env bash
# restarts.sh NODES: open files keep their data when all nodes are stopped or killed, right after the deletion or later.
# shellcheck source=tests/system/open_files/common.sh
. "$(dirname "$0")/common.sh"
nodes=${1:?usage: restarts.sh NODES}
start_store "$nodes" "${production_probes[@]}"

restart_all() { # stop_node | kill_node
    local i
    for ((i = 1; i <= nodes; i++)); do "$1" $i; done
    for ((i = 1; i <= nodes; i++)); do start_s3_node $i "${production_probes[@]}"; done
    for ((i = 1; i <= nodes; i++)); do wait_for 60 settled $i "$nodes" || die "node $i does not return"; done
}

# The nodes end before the holder has announced these files.
for end in stop_node kill_node; do
    make_files "$a/$end"/{mount,command,s3}.{read,write} "$a/$end"/unopened.{1,2}
    hold $end "$b/$end"/*.{read,write}
    rm "$a/$end"/{mount.*,unopened.1} || die "rm fails"
    for name in command.{read,write} unopened.2; do ts 1 rm "$end/$name" || die "toystore rm fails"; done
    # A killed node loses the garbage that it has only in memory, and leaves that to toystore repair.
    for name in s3.{read,write}; do
        if [ $end = stop_node ]; then s3 1 DELETE "/$end/$name"; else rm "$a/$end/$name"; fi || die "cannot delete $name"
    done
    restart_all $end
    kept=$((${kept:-0} + 6 * file_chunks))
    await_chunks $kept 120
done
await_reclamation

restart_all kill_node
await_reclamation
expect_no_damage "with open files"
holders verify stop_node kill_node
release stop_node kill_node
restart_all kill_node
await_chunks 0 120
