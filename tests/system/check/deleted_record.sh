#!/usr/bin/env bash
# A name outlives the deletion of its file, as after images of different ages or a link that has lost a race. A check
# takes the name for deleted, and so do the readers of a snapshot, which cannot remove it.
# shellcheck source=/dev/null
. "$(dirname "$0")/common.sh"
: "${work:?}"

start_node 1 --partitions 16
wait_for 30 settled 1 1 || die "node 1 does not come up"
random_file d/kept 100000
random_file d/deleted 100000
ts 1 snapshot before >/dev/null || die "cannot take a snapshot"
forge record d/deleted

run_check 0 1
ts 1 backup "$work/backup.tar" || fail "the backup fails"
[ "$(tar -tf "$work/backup.tar" | grep '^d/.' | xargs)" = d/kept ] || fail "the archive has: $(tar -tf "$work/backup.tar")"
ts 1 mirror d --state "$work/state" -- toystore --node "$(host 1)" receive copy || fail "the mirror fails"
[ "$(ts 1 ls copy | xargs)" = kept ] || fail "the mirror has: $(ts 1 ls copy)"
[ "$(ts 1 --at before get d/deleted | wc -c)" = 100000 ] || fail "the earlier snapshot has lost the file"
