#!/usr/bin/env bash
# The sample of protocol version 6 also has what the commands of that release have stored and printed: the
# administrative log, a loss, a chain of backups that is half restored, and the identity of a mirror's source.
# shellcheck source=tests/system/upgrade/cluster_sample.sh
. "$(dirname "$0")/cluster_sample.sh"

prints_top() {
    (for _ in {1..30}; do ts 1 get docs/small >/dev/null && sleep 0.1; done) &
    prints types top 2
    local status=$?
    wait $!
    return $status
}

open_sample format-5
wait_for 30 have_newest_format "$work"/d[1-6] || fail "the directories do not get the newest format"
for words in "values log" "values losses" "values diff released" "types members" "types check"; do
    # shellcheck disable=SC2086
    wait_for 60 prints $words || fail "the output differs: $words"
done
wait_for 60 prints_top || fail "the output of top differs"

backups=$data/backups
ts 1 restore --check "$backups" || fail "the chain of backups is not intact"
ts 1 restore "$backups" whole --settings || fail "the chain of backups does not restore"
wait_for 10 test -d "$m/whole" && check_tree "$m/whole" backup.jsonl
ts 1 --json quota | grep -q '"path": "whole/alpha", "bytes": 10485760' || fail "the quota is not restored"
ts 1 class | grep whole/beta | grep -q off || fail "the class is not restored"
echo three >"$m/projects/later"
ts 1 backup "$backups/3.tar" projects --index "$backups/index" || fail "the chain of backups does not continue"
! tar -tf "$backups/3.tar" | grep -q unchanged || fail "the third backup is not incremental"
! ts 1 restore "$backups/3.tar" restored || fail "the record of the last restore is gone: a gap is accepted"
for i in 2 3; do ts 1 restore "$backups/$i.tar" restored || fail "archive $i does not continue the last restore"; done
wait_for 10 diff -r "$m/projects" "$m/restored" || fail "the continued restore differs"

# A rebuilt source has the state file, and no common cut. Only the recorded identity shows that it is another cluster.
start_node 7 --seed "$(host 7)" --partitions 32
wait_for 60 ts 7 put docs/other x || die "no second cluster"
cp "$data/docs.mirror" "$work/other.mirror"
ts 7 mirror docs --state "$work/other.mirror" -- toystore --node "$(host 2)" receive docs-mirror 2>"$work/refusal" &&
    fail "another cluster has overwritten the mirror"
grep -q 'another cluster' "$work/refusal" || fail "the identity of the mirror's source is gone: $(cat "$work/refusal")"

expect_health
end_mount
