#!/usr/bin/env bash
# The command goes on with its check after its connection has broken.
# shellcheck source=tests/system/check/common.sh
. "$(dirname "$0")/common.sh"

start_cluster 1
random_file file 2000000
skip_final_check "a chunk is deleted on purpose"
forge chunk file # confirming that takes two more passes

# Forwards connections to the node, and drops the first at its fifth request for the check.
python3 - "$(host 9)" "$(host 1)" >"$work/proxy.log" <<'PYTHON' &
import select, socket, sys
listener, requests = socket.create_server((sys.argv[1], 3001)), 0
print('listening', flush=True)
for _ in range(2):
    with listener.accept()[0] as near, socket.create_connection((sys.argv[2], 3001)) as far:
        while data := (source := select.select([near, far], [], [])[0][0]).recv(1 << 16):
            if source is near and b'Check' in data and (requests := requests + 1) == 5:
                print('dropped', flush=True)
                break
            (far if source is near else near).sendall(data)
PYTHON
wait_for 10 grep -q listening "$work/proxy.log" || die "the proxy does not start"

toystore --node "$(host 9)" check --json >"$work/check.json"
grep -q dropped "$work/proxy.log" || fail "the connection was not dropped"
expect_result '(complete, named)' "(True, 'lost:file:live')"
