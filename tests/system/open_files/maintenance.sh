#!/usr/bin/env bash
# Deleted open files, replicated and erasure-coded, survive a rebalance, a repair, and the sweep of the session that
# wrote them. The repair gives them no name, and the deletion frees their quota.
# shellcheck source=tests/system/open_files/common.sh
. "$(dirname "$0")/common.sh"
fast=(--probe-interval 300) # a silent mount is retired after 20 s
start_store 4 "${fast[@]}"
add_mount writer "${fast[@]}"
mkdir "$a"/{coded,limited}
ts 1 config stripe 2 >/dev/null && ts 1 class coded coded >/dev/null || die "erasure coding is refused"
wait_for 120 settled 1 4 || die "the stripe does not settle"
write_coded() { # a writer uses copies while a busy machine makes a node seem down
    local report
    make_files "$work"/writer/coded/coded.{read,map,write} && report=$(ts 1 du --physical --json coded) &&
        ((10 * $(json_number physical_bytes <<<"$report") < 21 * $(json_number logical_bytes <<<"$report")))
}
wait_for 120 write_coded || die "the files are not coded"
make_files "$work"/writer/limited/{copies.{read,map,write},paged.read}
ts 1 quota limited 12M >/dev/null || die "the quota is refused"
await_chunks $((7 * file_chunks + 8))
hold files "$b"/{coded,limited}/*

echo "the deleter is killed after it has deleted the file records, and before it has stored its garbage"
used_chunks() { ts 1 check --json | json_number chunks; }
uses() { [ "$(used_chunks)" = "$1" ]; }
before=$(used_chunks)
rm "$work"/writer/coded/*.read "$work"/writer/limited/copies.read || die "rm fails"
wait_for 60 uses $((before - 2 * file_chunks)) || die "the file records stay"
kill_mount writer
rm "$a"/{coded,limited}/* || die "rm fails"
fits() { head -c 2M /dev/urandom >"$a/limited/more"; }
wait_for 20 fits || fail "open files still count against the quota"
rm "$a/limited/more"

start_node 5 "${fast[@]}"
wait_for 120 settled 1 5 || die "node 5 does not join"
ts 2 leave >/dev/null || fail "node 2 does not leave"
stop_node 2
has_retired() { [ "$(ts 1 status --json | json_number sessions_retired)" -ge 1 ]; }
wait_for 120 has_retired || die "the killed mount is not retired"
repair() { ts 1 repair >"$work/repair.log" 2>&1; }
wait_for 120 repair || fail "toystore repair fails"
await_reclamation
wait_for 120 repair || fail "toystore repair fails"
[ ! -e "$a/lost+found" ] || fail "the repair has named open files: $(ls "$a/lost+found")"
expect_no_damage "with open files"
holders verify files
release files
repair_frees_all() { repair && has_at_most 0; }
wait_for 240 repair_frees_all || fail "the space does not return"
