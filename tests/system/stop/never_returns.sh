#!/usr/bin/env bash
# The quorum goes while files are deleted and replaced. A node and a mount stop, and their machine never returns.
# A repair elsewhere brings none of these files back, but still adopts a file that has lost its name.
# shellcheck source=tests/system/stop/common.sh
. "$(dirname "$0")/common.sh"

XDG_STATE_HOME=$work/lost-machine start_s3_cluster 3 --partitions 16
keep_no_snapshots "$(host 1)"
s3 1 PUT /bucket || die "no bucket"
head -c 100000 /dev/urandom | tee "$work/content" | ts 2 put nameless || die "cannot write a file"
python3 "$stop_tests/../check/forge.py" "$(host 2)" name nameless || die "cannot remove the name"
XDG_STATE_HOME=$work/lost-machine start_mount ends --seed "$(host 1)" -o timeout=3

start_clients removals remove "$work/ends/bucket" "${pid_of[2]}" "${pid_of[3]}"
touch "$work/removals.end"
kill -TERM "${pid_of[ends]}"
stop_node 1 || fail "the node ends with status $?"
wait "${pid_of[ends]}" # it may have lost a write
unset "pid_of[ends]"
end_clients removals
rm -r "$work/d1" "$work/lost-machine"

kill -CONT "${pid_of[2]}" "${pid_of[3]}"
start_node 4 --seed "$(host 2)" --partitions 16
wait_for 120 ts 2 remove n1 --force --accept-loss --no-wait || die "n1 stays"
for node in 2 3 4; do wait_for 120 settled $node 3 || die "node $node does not settle"; done
is_repaired() { # the grace can end between the two commands
    ts 2 repair >>"$work/repair.log" 2>&1 && ts 2 check --json >"$work/check.json" 2>>"$work/repair.log" &&
        grep -q '"files_in_grace": 0' "$work/check.json"
}
wait_for 200 is_repaired || fail "repair says: $(cat "$work/repair.log")"
[ "$(ts 2 ls lost+found | wc -l)" = 1 ] || fail "lost+found has: $(ts 2 ls lost+found | xargs)"
ts 2 get "lost+found/$(ts 2 ls lost+found | head -1)" | cmp - "$work/content" || fail "the file without a name is gone"
grep -q "interrupted deletion" "$work/repair.log" || fail "no cleanup was left, so this test shows nothing"
skip_final_check "the first node is destroyed"
