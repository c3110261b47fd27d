#!/usr/bin/env bash
# A node ends a TLS handshake that takes too long, as between overloaded machines. The command line must not blame
# the secret for that, but still does if the node has none.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"

secret_file=$work/secret
(umask 077 && toystore secret >"$secret_file")
start_cluster 1 --secret-file "$secret_file"
start_node 2 --seed "$(host 2)"

# This relay passes on only the first message of the command.
python3 - "$(host 1)" <<'PYTHON' &
import socket, sys
listener = socket.create_server((sys.argv[1], 3002))
while True:
    with listener.accept()[0] as command, socket.create_connection((sys.argv[1], 3001)) as node:
        node.sendall(command.recv(65536))
        while node.recv(65536):
            pass
PYTHON
pid_of[relay]=$!

fails_with() { # ADDRESS TEXT
    toystore --secret-file "$secret_file" --node "$1" members 2>"$work/out"
    [ $? = 3 ] && grep "$2" "$work/out"
}
wait_for 30 fails_with "$(host 1):3002" "may be overloaded" || fail "a slow handshake: $(cat "$work/out")"
wait_for 30 fails_with "$(host 2)" "another secret, or none" || fail "a node without a secret: $(cat "$work/out")"
