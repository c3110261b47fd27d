#!/usr/bin/env bash
# A put that is killed while it stores shards leaves no loss, and blocks neither a join nor a
# decommission. A file that has lost shards does, and the wait names the key.
# shellcheck source=/dev/null
. "$(dirname "$0")/common.sh"
: "${work:?}"

declare -A pid_of
options=(--replicas 2 --partitions 16 --probe-interval 1000) # the sweep is not due within this test
stored() { du -sk --apparent-size "$work/d1/packs" | awk '{print $1}'; } # status would wait for the others
has_stored() { [ "$(stored)" -gt "$1" ]; }

start_cluster 3 "${options[@]}"
ts 1 config stripe 2 >/dev/null || die "no stripe"
ts 1 put coded/small small
ts 1 class coded coded >/dev/null || die "no class"
wait_for 60 ts 1 status --wait 5 || die "the cluster does not settle"

# Only node 1 stores its shards of the later chunks.
mkfifo "$work/input"
toystore --node "$(host 1)" put coded/killed <"$work/input" &
pid_of[put]=$!
exec 7>"$work/input"
seq 20000000 | head -c 70M >&7 # a command buffers 64 MiB
wait_for 20 has_stored 100 || die "the put stores no chunk"
kill -STOP "${pid_of[2]:?}" "${pid_of[3]}"
before=$(stored)
head -c 70M /dev/urandom >&7 &
wait_for 20 has_stored $((before + 100)) || die "the put stores no further chunk"
kill_node put
exec 7>&-
for i in 1 2 3; do kill_node "$i"; done
for i in 1 2 3; do start_node "$i" "${options[@]}"; done
wait_for 60 status_has 2 '"chunks_unneeded": *[1-9]' || die "no chunk is incomplete"
wait_for 60 ts 2 status || fail "status minds the incomplete chunks"
wait_for 20 status_has 2 '"can_lose_coded": *1' || fail "they lower the tolerance"
ts 2 repair >/dev/null 2>"$work/repair.log" || fail "repair minds them"
ts 2 losses >/dev/null || fail "they are a loss"

start_node 4 "${options[@]}"
wait_for 60 settled 4 4 || die "node 4 does not join"
ts 2 status --wait 60 >"$work/status.log" 2>&1 || fail "they block a join"
timeout 90 toystore --node "$(host 1)" leave >"$work/leave" 2>&1 ||
    die "they block a decommission: $(tail -n 2 "$work/leave")"
stop_node 1

head -c 1000000 /dev/urandom | ts 2 put coded/file || die "cannot write a file"
stop_node 3
stop_node 4
rm -r "$work"/d[34]/packs/*
for i in 3 4 5; do start_node "$i" "${options[@]}" --seed "$(host 2)"; done
wait_for 60 settled 5 4 || die "node 5 does not join"
toystore --node "$(host 2)" leave >"$work/leave" 2>&1 &
pid_of[leave]=$!
wait_for 60 grep -E 'waits for .toystore/chunks/.* to reach n[345]' "$work/leave" ||
    fail "the wait names no key: $(tail -n 2 "$work/leave")"
ts 3 config history off >/dev/null
ts 3 rm coded/file || fail "cannot delete the lost file"
wait_for 90 status_has 2 '"place": *"left"' || die "node 2 keeps its shard"
wait "${pid_of[leave]}" || fail "the decommission fails: $(tail -n 2 "$work/leave")"
