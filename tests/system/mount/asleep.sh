#!/usr/bin/env bash
# A mount whose machine wakes up must not serve what it had cached, although it has missed the recall.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"

start_cluster 3
start_mount awake --seed "$(host 1)" --host "$(host 4)"
LD_PRELOAD=$BUILD/tests/system/libfaults.so FAULTS_ASLEEP=$work/asleep-ms \
    start_mount laptop --seed "$(host 1)" --host "$(host 5)" -o timeout=2
mkdir "$work/awake/dir"
echo old >"$work/awake/dir/file"
for ((i = 0; i < 200; i++)); do
    [ "$(<"$work/laptop/dir/file")" = old ] || die "cannot read the file"
done

kill -STOP "${pid_of[laptop]}"
wait_for 10 grep -q '^State:.T' "/proc/${pid_of[laptop]}/status" || die "the mount does not stop"
began_ms=$(now_ms)
cut 5
echo new >"$work/awake/dir/file" || die "cannot change the file"
echo $(($(now_ms) - began_ms)) >"$work/asleep-ms"
kill -CONT "${pid_of[laptop]}"

[ "$(cat "$work/laptop/dir/file")" != old ] || fail "the mount serves its cache after a sleep"
uncut 5
wait_for 60 grep -qx new "$work/laptop/dir/file" || fail "the mount does not recover"
