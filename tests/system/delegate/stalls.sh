#!/usr/bin/env bash
# A mount with -o delegate is stopped, killed and unmounted while it has a backlog. See stalls.py.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
note_kill
start_cluster 3
start_mount plain --seed "$(host 1)"

run() { # PART: runs it with a new holder
    start_mount h --seed "$(host 1)" --name holder -o delegate
    PID_1=${pid_of[1]} PID_2=${pid_of[2]} PID_3=${pid_of[3]} PID_h=${pid_of[h]} \
        python3 -B "$(dirname "$0")/stalls.py" "$work" "$1" || die "stalls.py $1"
}
run stop
wait "${pid_of[h]}" || fail "the holder exits with $? after the unmount"
grep -q "this mount's version is kept as .*conflict-" "$work/h.log" || fail "no conflict in the log"
run kill
wait "${pid_of[h]}" 2>/dev/null || true
