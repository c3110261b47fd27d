#!/usr/bin/env bash
# HTTP and RPC while other clients change the same names; preconditions; errors without a quorum.
. "$(dirname "$0")/../lib.sh"
start_node 1 --http "$(host 1):8080"
wait_for 20 settled 1 1 || die "node 1 does not come up"
for i in 2 3; do start_node "$i" --http "$(host "$i"):8080"; done
for i in 1 2 3; do wait_for 30 settled "$i" 3 || die "node $i is not in the layout"; done
start_mount m --seed "$(host 1)"
python3 -B "$(dirname "$0")/races.py" "$work/m" "$(host 1)" "$(host 2)" "$(host 3)" || fail "races.py"

ts 1 put deep/er/file x || fail "put: status $?"
umount "$work/m"

# A node stops cleanly in the middle of an upload, which changes nothing.
mkfifo "$work/body"
curl -s -o /dev/null -T - "http://$(host 2):8080/deep/er/file" <"$work/body" &
uploading=$!
exec 5>"$work/body"
head -c 20000000 /dev/zero >&5
stop_node 2 || fail "a node with an open upload ends with status $?"
exec 5>&-
wait $uploading
[ "$(ts 1 get deep/er/file)" = x ] || fail "an upload that was cut off has changed the file"

# An error names its cause at any depth.
kill_node 3
alone() { ! curl -sf "http://$(host 1):8080/.toystore/health"; }
wait_for 20 alone || die "node 1 does not notice that it is alone"
curl -s -w ' %{http_code}' "http://$(host 1):8080/deep/er/unread" >"$work/http" &
by_http=$!
ts 1 get deep/er/unread 2>"$work/get"
[ $? = 3 ] || fail "get without a quorum: $(cat "$work/get")"
wait $by_http
grep -q 503 "$work/http" || fail "GET without a quorum: $(cat "$work/http")"
for said in get http; do
    grep -q "too few replicas" "$work/$said" || fail "$said does not name the cause: $(cat "$work/$said")"
done
