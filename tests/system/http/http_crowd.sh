#!/usr/bin/env bash
# HTTP with many clients at once: whoever comes after them is answered, however they
# have left, and also when they stay without asking anything. Neither needs the idle timeout of 60 s.
. "$(dirname "$0")/../lib.sh"

url=http://127.0.0.1:8001
connections=256 # CONNECTIONS_MAX in fs/http/listener.c: more wait
start_node 1 --http 8001
wait_for 20 settled 1 1 || die "node 1 does not come up"
descriptors() { ls "/proc/${pid_of[${1:-1}]}/fd" | wc -l; }
alone=$(descriptors)
full() { [ "$(descriptors)" -ge $((alone + 2 * connections)) ]; } # each has a socket and an epoll instance
empty() { [ "$(descriptors)" -le $((alone + 5)) ]; }
is_answered() { curl -sf --max-time 40 -o /dev/null "$url/.toystore/status"; }

crowd() { # REQUEST [COUNT]: 300 connections, or COUNT, send it, and wait
    local fd i
    for ((i = 0; i < ${2:-300}; i++)); do
        exec {fd}<>"/dev/tcp/127.0.0.1/${port:-8001}" && printf '%b' "$1" >&$fd || exit 1
    done
    touch "$work/sent"
    exec sleep 600
}

# The node is stopped when they leave, so that it learns of all at once; in the later rounds it has not
# even seen that they came. A full server also closes connections that are idle for 1 s. That would hide
# a missed disconnect, so the last crowd does not fill it.
for request in '' 'GET / HT' 'GET /nothing HTTP/1.1\r\nHost: localhost\r\n\r\n'; do
    crowd "$request" &
    pid_of[crowd]=$!
    wait_for 10 full || die "the crowd does not get in"
    kill -STOP "${pid_of[1]}"
    kill_node crowd
    kill -CONT "${pid_of[1]}"
    is_answered || fail "a crowd that has sent '$request' leaves a server that answers nobody"

    for count in 300 100; do
        kill -STOP "${pid_of[1]}"
        rm -f "$work/sent"
        crowd "$request" $count &
        pid_of[crowd]=$!
        wait_for 10 test -e "$work/sent" || die "the crowd cannot connect"
        kill_node crowd
        kill -CONT "${pid_of[1]}"
        is_answered || fail "a crowd that has only sent '$request' leaves a server that answers nobody"
        wait_for 10 empty || fail "connections stay open whose clients have gone: $(descriptors), not $alone"
    done
done

# They stay, and say nothing.
crowd '' &
pid_of[crowd]=$!
wait_for 10 full || die "the crowd does not get in"
is_answered || fail "silent clients keep others from being answered"
kill_node crowd

# A client that has closed its own side gets its answer all the same, and the connection ends then.
answer=$(timeout 10 python3 -c '
import socket
client = socket.create_connection(("127.0.0.1", 8001))
client.sendall(b"GET /.toystore/health HTTP/1.1\r\nHost: localhost\r\n\r\n")
client.shutdown(socket.SHUT_WR)
print(client.makefile().read())') || fail "a connection does not end that its client has closed"
[[ $answer == *well* ]] || fail "whoever closes his side is not answered: $answer"

# With few descriptors, a crowd leaves the store its share.
within[2]="prlimit --nofile=400"
start_node 2 --http 8002 --seed "$(host 2)" --cluster small
wait_for 20 settled 2 1 || die "node 2 does not come up"
port=8002 crowd 'PUT /slow HTTP/1.1\r\nHost: localhost\r\nContent-Length: 9\r\n\r\n' &
pid_of[slow]=$!
has_descriptors() { [ "$(descriptors 2)" -ge "$1" ]; }
wait_for 10 has_descriptors 100 || die "the crowd does not get in"
head -c 100000 /dev/urandom >"$work/value"
ts 2 put beside <"$work/value" || fail "the node cannot store a file beside the crowd"
! has_descriptors 200 || fail "the crowd has got $(descriptors 2) of 400 descriptors"
