#!/usr/bin/env bash
# `leave` and `replace` with thousands of keys in 1,024 partitions return only when the other nodes have
# every key and every chunk.
# shellcheck source=/dev/null
. "$(dirname "$0")/../lib.sh"
: "${work:?}"

has_everything() { # NODE
    local status
    status=$(ts "$1" --json status 2>/dev/null)
    [ "$(json_number keys <<<"$status")" -ge 3008 ] || fail "node $1 lacks keys: $status"
    [ "$(json_number chunks_missing <<<"$status")" = 0 ] || fail "node $1 lacks chunks: $status"
    [ "$(json_number chunks <<<"$status")" = 8 ] || fail "node $1 has not 8 chunks: $status"
}

start_cluster 4
mkdir "$work/files"
(cd "$work/files" && seq 3000 | xargs touch && head -c 8M /dev/urandom >big)
tar -cf - -C "$work/files" . | ts 1 restore - || die "cannot write the files"
ts 1 status --wait 120 >/dev/null 2>&1 || die "the cluster is not well"

timeout 120 toystore --node "$(host 4)" leave >/dev/null || die "leave: status $?"
kill_node 4
for i in 1 2 3; do has_everything "$i"; done

kill_node 3
start_node 5
is_dead() { ts 1 members | grep "^n3 .* dead "; }
wait_for 60 is_dead || die "the death of n3 is not noticed"
timeout 120 toystore --node "$(host 1)" replace n3 n5 --force >/dev/null || die "replace: status $?"
has_everything 5
ts 5 get big | cmp -s - "$work/files/big" || fail "the file has changed"
