#!/usr/bin/env bash
# Nodes of protocol version 3 do not report which members are in the ring. Today's commands find that out.
# shellcheck source=/dev/null
. "$(dirname "$0")/../lib.sh"
: "${work:?}"
old=$("$(dirname "$0")/build_release.sh" "$BUILD" 3) || exit
export TOYSTORED=$old/toystored
member_is() { ts 1 members | grep -qE "^$1 .* $2 "; }

skip_final_check "this release has no check of the store"
start_cluster 3 --partitions 16
ts 3 leave </dev/null >/dev/null || die "leave"
script -qec "toystore --node $(host 1) members" /dev/null >"$work/members"
grep -qE '^n2 +alive +storage' "$work/members" || fail "n2 is not shown in the ring: $(cat "$work/members")"
grep -qE '^n3 .* not in ring' "$work/members" || fail "n3 is shown in the ring: $(cat "$work/members")"
stop_node 3
kill_node 2
wait_for 60 member_is n2 dead || die "n2 stays alive"
[ "$(ts 1 disks 2>/dev/null | grep -oE '^n[0-9]' | xargs)" = "n1 n2" ] || fail "disks does not list the ring"

start_node 4 --partitions 16
wait_for 60 member_is n4 alive || die "n4 does not appear"
ts 1 replace n2 n4 --force </dev/null >/dev/null || fail "a ring without a majority cannot replace a node"
