#!/usr/bin/env bash
# A repair whose node is killed during the final check names the node, the cause and the remedy.
# shellcheck source=tests/system/check/common.sh
. "$(dirname "$0")/common.sh"
declare -A pid_of

# Forwards one connection to node 1, and kills the node at the first request of a step: "files" is
# the node's check, and "versions" the command's walk of the buckets, which follows it.
kill_at_step() {
    python3 - "$(host 9)" "$(host 1)" "${pid_of[1]}" "$1" >"$work/proxy.log" <<'PYTHON' &
import os, select, signal, socket, struct, sys
with socket.create_server((sys.argv[1], 3001)) as listener:
    print('listening', flush=True)
    near = listener.accept()[0]
far, has_checked = socket.create_connection((sys.argv[2], 3001)), False
while data := (source := select.select([near, far], [], [])[0][0]).recv(1 << 16):
    is_check = source is near and b'Check' in data
    has_checked |= is_check
    if source is near and has_checked and is_check == (sys.argv[4] == 'files'):
        os.kill(int(sys.argv[3]), signal.SIGKILL)
        near.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack('ii', 1, 0))
        break
    (far if source is near else near).sendall(data)
PYTHON
    note_kill
    wait_for 10 grep -q listening "$work/proxy.log" || die "the proxy does not start"
}

start_cluster 1
random_file file 100000
for step in files versions; do
    kill_at_step $step
    toystore --node "$(host 9)" repair >/dev/null 2>"$work/said"
    [ $? = 1 ] || fail "repair does not exit with 1 after a kill at the $step"
    grep -q "not everything was checked: .*connection to $(host 9).*reset by peer.*repeat the command" "$work/said" ||
        fail "after a kill at the $step, repair says: $(cat "$work/said")"
    [ "$(grep -c 'reset by peer' "$work/said")" = 1 ] || fail "repair repeats the error: $(cat "$work/said")"
    kill_node 1 2>/dev/null
    rm "$work/proxy.log"
    start_cluster 1
done
