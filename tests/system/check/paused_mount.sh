#!/usr/bin/env bash
# repair leaves a file without a name alone while the paused mount that wrote it may return, and
# says so. Afterwards it puts the file into lost+found, and names the mount.
# shellcheck source=/dev/null
. "$(dirname "$0")/common.sh"
: "${work:?}"
declare -A pid_of

start_node 1 --probe-interval 150 --partitions 16
wait_for 30 settled 1 1 || die "node 1 does not come up"
start_mount laptop --seed "$(host 1)" --host "$(host 9)" --name laptop
head -c 100000 /dev/urandom | tee "$work/content" >"$work/laptop/file"
kill -STOP "${pid_of[laptop]}"
forge name file
wait_for 60 status_has 1 '"sessions_retired": *[1-9]' || die "the paused mount is not retired"

run_check 0 1 &
checking=$!
ts 1 repair >/dev/null 2>"$work/repair.err" || fail "repair fails: $(cat "$work/repair.err")"
grep -q '1 file without a name may belong to a mount .*such as laptop.* after about [0-9]* s' \
    "$work/repair.err" || fail "repair does not explain the file: $(cat "$work/repair.err")"
ts 1 ls lost+found 2>/dev/null && fail "repair gives the mount no time"
wait "$checking"
expect_result '(files_in_grace, unreachable, findings)' '(1, 0, [])'

adopts() { ts 1 repair >/dev/null 2>"$work/repair.err" && grep -q 'is now' "$work/repair.err"; }
wait_for 150 adopts || die "the file gets no name: $(cat "$work/repair.err")"
grep -q 'the mount laptop wrote it' "$work/repair.err" || fail "repair does not name the mount"
grep -q 'delete it only if' "$work/repair.err" || fail "repair does not warn"
ts 1 get "$(grep -o 'lost+found/[0-9a-f]*' "$work/repair.err")" | cmp - "$work/content" ||
    fail "the file in lost+found differs"
kill -CONT "${pid_of[laptop]}"
