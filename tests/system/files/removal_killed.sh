#!/usr/bin/env bash
# A mount is killed while it removes chunked files, whose cleanups wait for a batch. The files that still have a name
# are whole, and a repair finishes the deletion of the others.
. "$(dirname "$0")/../lib.sh"
files=200

start_cluster 3
keep_no_snapshots "$(host 1)"
start_mount killed --seed "$(host 1)"
head -c 40000 /dev/urandom >"$work/content"
for ((i = 0; i < files; i++)); do cp "$work/content" "$work/killed/$i" || die "cannot write file $i"; done
note_kill
python3 -c '
import os, signal, sys
for number in range(int(sys.argv[2])):
    os.unlink(f"{sys.argv[1]}/{number}")
os.kill(int(sys.argv[3]), signal.SIGKILL)' "$work/killed" $((files / 2)) "${pid_of[killed]}" || die "cannot remove the files"
wait "${pid_of[killed]}"
unset "pid_of[killed]"

start_mount other --seed "$(host 1)"
is_repaired() { # the grace can end between the two commands
    ts 1 repair >>"$work/repair.log" 2>&1 && ts 1 check --json >"$work/check.json" 2>>"$work/repair.log" &&
        grep -q '"files_in_grace": 0' "$work/check.json"
}
wait_for 200 is_repaired || fail "repair says: $(cat "$work/repair.log")"
grep -q "interrupted deletion" "$work/repair.log" || fail "no cleanup was left, so this test shows nothing"
[ "$(ts 1 ls | sort -n)" = "$(seq $((files / 2)) $((files - 1)))" ] || fail "the root has: $(ts 1 ls | xargs)"
for ((i = files / 2; i < files; i++)); do
    cmp "$work/content" "$work/other/$i" || fail "file $i is damaged"
    rm "$work/other/$i" || fail "cannot remove file $i"
done
