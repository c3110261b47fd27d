#!/usr/bin/env bash
# check names each kind of damage by path and snapshot, and repair gives names to files without one.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/common.sh"
: "${work:?}"

start_cluster 3
status_has 2 '"check_age_seconds"' && fail "a new cluster has the age of a check"
start_mount m --seed "$(host 1)"
m=$work/m
mkdir -p "$m/docs/old" "$m/other" "$m/cut/below"
for name in docs/old/ledger docs/gone other/fine nameless linked; do random_file "$name" 2500000; done
fragment "$m/docs/paged" 600
fragment "$m/docs/pageless" 600
echo small >"$m/cut/below/small"
ln "$m/linked" "$m/linked2"
ln "$m/linked" "$m/linked3"
cp "$m/nameless" "$work/nameless"
ts 1 snapshot first >/dev/null || die "no snapshot"
run_check 0 2
expect_result '(complete, files, directories, unreferenced_chunks, findings)' '(True, 10, 5, 0, [])'
script -qec "toystore --node $(host 1) check" /dev/null </dev/null | grep -q 'checking *\[#*\] 100 %' ||
    fail "a terminal shows no progress bar"

# Lost data: in the live tree, under an earlier path, and only in a snapshot.
forge chunk docs/old/ledger
forge chunk docs/gone
forge paged docs/paged
forge page docs/pageless
mv "$m/docs/old" "$m/docs/new"
rm "$m/docs/gone"
umount "$m"
wait_for 20 status_has 1 '"members_alive": *3\b' || fail "the mount stays a member"
lost='lost:docs/gone:first lost:docs/new/ledger:live lost:docs/old/ledger:first'
lost+=' lost:docs/paged:live:first lost:docs/pageless:live:first'
run_check 0 3 other
expect_result '(files, chunks > 0)' '(1, True)'
run_check 1 3 docs
expect_result named "$lost"
ts 1 check nowhere 2>/dev/null && fail "a directory that does not exist is fine"

# A loss is raised once.
wait_for 20 status_has 1 data_lost || fail "status does not show the loss"
ts 1 losses | grep -q docs/paged || fail "the record of losses lacks the path"
acknowledge_losses 1
forge stray other/fine
# The chunks of a file that has just been written are no leak.
finds_leak() { ts 1 check --json | grep -q '"unreferenced_chunks": *1'; }
wait_for 60 finds_leak || fail "the check does not find the leak"
run_check 1 1
expect_result named "$lost"
expect_result '(unreferenced_chunks, unreferenced_bytes >= 100000)' '(1, True)'
ts 2 status >"$work/status" 2>&1 || fail "status after the next check: $(tail -n 4 "$work/status")"
[ "$(grep -c '^toystore: .*belong to no file' "$work/status")" = 1 ] || fail "no warning of the leak"
warning_raised 2 space_leaked
leak_remedy_begins() { has_remedy 2 space_leaked | grep "^$1"; }
kill -STOP "${pid_of[3]}"
wait_for 30 leak_remedy_begins "once all nodes run" || fail "status suggests a repair that would fail"
kill -CONT "${pid_of[3]}"
wait_for 60 leak_remedy_begins "toystore repair" || fail "status does not suggest the repair"
status_has 3 '"check_result": *"damage"' || fail "status does not show the result"

ts 1 repair >/dev/null 2>"$work/repair.err" && fail "repair succeeds with lost files"
grep -q 'docs/gone: lost.*only in snapshot.*first' "$work/repair.err" ||
    fail "repair does not name the file: $(cat "$work/repair.err")"
for name in docs/new/ledger docs/paged; do ts 1 rm "$name" || fail "cannot remove $name"; done
ts 1 rm docs/pageless || fail "cannot remove a file that has lost a page"
ts 1 snapshot --release first >/dev/null
keep_no_snapshots "$(host 1):3001"

# Lost names.
forge name nameless
forge name cut
forge name linked3
run_check 1 2 &
checking=$!
ts 1 repair >/dev/null 2>"$work/repair.err" || fail "repair fails: $(cat "$work/repair.err")"
wait "$checking"
expect_result '[f["kind"] for f in findings]' \
    "['wrong_links', 'wrong_links', 'unreachable_file', 'unreachable_directory']"
run_check 0 3
warning_ended 2 space_leaked
start_mount m --seed "$(host 1)"
[ "$(stat -c %a:%u "$m/lost+found")" = 700:0 ] || fail "lost+found is open to others"
cmp "$(find "$m/lost+found" -maxdepth 1 -type f -links 1)" "$work/nameless" || fail "the file is not back"
[ "$(cat "$m"/lost+found/*/below/small)" = small ] || fail "the directory is not back"
[ "$(stat -c %h "$m/linked")" = 2 ] || fail "the link count is $(stat -c %h "$m/linked")"
mv "$m"/lost+found/* "$m/other/" || fail "cannot move them out"
run_check 0 3

# A node that does not answer.
kill_node 3
run_check 3 1
expect_result '(complete, findings, "n3 does not answer" in problem)' '(False, [], True)'
status_has 2 '"check_incomplete": *true' || fail "status does not show the failed check"
