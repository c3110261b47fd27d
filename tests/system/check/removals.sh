#!/usr/bin/env bash
# A repair finishes an interrupted deletion, but not after a rollback, when the file may have writes of the other history.
# shellcheck source=/dev/null
. "$(dirname "$0")/common.sh"
: "${work:?}"

start_node 1 --partitions 16
wait_for 30 settled 1 1 || die "node 1 does not come up"
random_file written 100000
ts 1 get written >"$work/content"
forge unlink written
forge loss outdated
ts 1 repair >/dev/null 2>"$work/repair.err"
ts 1 get "$(grep -o 'lost+found/[0-9a-f]*' "$work/repair.err")" | cmp - "$work/content" ||
    fail "the file is not in lost+found: $(cat "$work/repair.err")"
ts 1 losses --acknowledge 1 >/dev/null || die "cannot acknowledge the loss"

random_file deleted 100000
forge unlink deleted
run_check 1 1 # a check changes nothing
ts 1 repair >/dev/null 2>"$work/repair.err" || fail "repair fails"
grep -q '1 interrupted deletion' "$work/repair.err" || fail "repair says: $(cat "$work/repair.err")"
[ "$(ts 1 ls lost+found | wc -l)" = 1 ] || fail "the deleted file is in lost+found"
run_check 0 1
