#!/usr/bin/env bash
# All nodes are dead. A mount that has nothing to publish ends soon all the same, though times of its
# directories, its locks and what it has replaced are still to be stored; one that has waits for them.
. "$(dirname "$0")/../lib.sh"
start_cluster 3
for m in unmounted ended writing; do
    start_mount "$m" --seed "$(host 1)" -o timeout=3600 # a mount that waits for the nodes outlasts the test
done
for m in unmounted ended; do
    mkdir "$work/$m/$m" || fail "mkdir in $m"
    for n in 1 2; do head -c 1000000 /dev/urandom >"$work/$m/$m/file" || fail "a file in $m"; done
    flock "$work/$m/$m/file" true || fail "a lock in $m"
done

mkfifo "$work/written"
python3 - "$work" <<'END' &
import signal, sys
work = sys.argv[1]
file = open(f"{work}/writing/file", "wb", buffering=0)
file.write(b"written" * 1000)
open(f"{work}/written", "w").close()
signal.pause()
END
pid_of[writer]=$!
cat "$work/written"
for i in 1 2 3; do kill_node "$i"; done
kill -TERM "${pid_of[ended]}" "${pid_of[writing]}"
umount "$work/unmounted" || fail "umount"
ended() { ! kill -0 "$1" 2>/dev/null; }
for m in unmounted ended; do
    wait_for 60 ended "${pid_of[$m]}" || fail "$m: waits for nodes that are dead"
done
for i in 1 2 3; do start_node "$i"; done
wait_for 60 ended "${pid_of[writing]}" || fail "a mount does not end when its files are published"
start_mount after --seed "$(host 1)"
[ "$(stat -c %s "$work/after/file")" = 7000 ] || fail "what was written is lost: $(ls -l "$work/after")"
