#!/usr/bin/env bash
# toystore locks with holders that are older, paused or dead, without a quorum, and with many files or locks.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/system/cli/lock_holders.sh
. "$(dirname "$0")/lock_holders.sh"
old=$("$(dirname "$0")/../upgrade/build_release.sh" "$BUILD" 7) || exit
TOYSTORED=$old/toystored start_cluster 3 --partitions 16 --probe-interval 400
join=(--seed "$(host 1)" --probe-interval 400)
start_mount a --name a "${join[@]}"
MOUNT_TOYSTORE=$old/mount.toystore start_mount old --name old "${join[@]}"
mkdir -p "$work"/a/{docs,many,ranges}

hold flock write 0 0 a/docs/new
new="a /a alive $holder held flock write 0 EOF docs/new"
hold posix write 0 10 old/docs/shared
shared="$holder held fcntl write 0 9 docs/shared"
lists 3 "" "$new" "old /old alive - reserved - - - - docs/shared"
grep -q "older release" "$work/locks.log" || fail "the cause is not named"
lists 0 docs/new "$new"
ts 1 locks --open 2>&1 | grep -q "runs an older version" || fail "--open takes unknown files for none"
hold posix write 10 10 a/docs/shared
second="a /a alive $holder held fcntl write 10 19 docs/shared"
lists 0 docs "$new" "old /old alive $shared" "$second"

stop_node 2
stop_node 3
lists 3 "" "$new" "$second"
start_node 2 --probe-interval 400
start_node 3 --probe-interval 400
wait_for 60 has_locks 0 "" "$new" "old /old alive $shared" "$second" || fail "the quorum does not return"

# The cost does not grow with the store, and the search for a name ends early.
requests() { ts 1 status --json 2>/dev/null | json_number requests_served; }
mkdir "$work"/a/many/{1..1100}
mv "$work/old/docs" "$work/old/papers"
before=$(requests)
ts 1 locks | grep -q papers/new || fail "the renamed directory is not found"
(($(requests) - before < 300)) || fail "the command has walked the store"
mv "$work/old/papers" "$work/old/docs"
hold flock write 0 0 old/gone
inode=$(stat -c %i "$work/old/gone")
rm "$work/old/gone"
lists 3 "" "old /old alive - reserved - - - - (inode $inode)" "$new" "old /old alive $shared" "$second"
lists 3 / "old /old alive - reserved - - - - (inode $inode) (deleted)" "$new" "old /old alive $shared" "$second"

kill -STOP "${pid_of[old]}"
lists 0 docs/shared "old - unknown $shared" "$second"
kill_node old
wait_for 20 has_locks 0 docs/shared "old - dead $shared" "$second" || fail "the holder is not dead"
wait_for 90 has_locks 0 "" "$new" "$second" || fail "expired locks are listed"

# A name that is not UTF-8 takes seven times its size, so these need several pages of the mount's report.
long=$(printf '\377%.0s' {1..240})
hold flock write 0 0 "a/ranges/$long"{1..700}
[ "$(ts 1 locks ranges | grep -c " $holder  *held")" = 700 ] || fail "some of many locks are missing"
