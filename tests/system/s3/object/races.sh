#!/bin/bash
# Concurrent writes, deletes and completions on three nodes, while nodes are killed. With
# TOYSTORE_LONG=1, 10,000 pairs of PUT and DELETE instead of 300.
here=$(realpath "$(dirname "$0")")
# shellcheck source=tests/system/s3/lib.sh
. "$here/../lib.sh"
note_kill
export WORK=$work

note_pid() { echo "${pid_of[$1]}" >"$work/pid" && mv "$work/pid" "$work/pid$1"; }

start_s3_cluster 3
start_mount m --seed "$(host 1)" --seed "$(host 2)"
for i in 1 2 3; do note_pid "$i"; done

# races.py kills the nodes, and this loop restarts them.
python3 "$here/races.py" "$@" &
racer=$!
while kill -0 "$racer"; do
    for i in 1 2 3; do
        kill -0 "${pid_of[$i]}" && continue
        wait "${pid_of[$i]}"
        [ $? = 137 ] || die "node $i has crashed"
        start_s3_node "$i"
        note_pid "$i"
    done
    sleep 0.2
done 2>/dev/null
wait "$racer" || fail "races"
