#!/usr/bin/env bash
# traffic.sh node|signal|unmount|handover: a process that serves HTTP, S3 and RPC ends in an orderly way: toystored,
# or a mount without data of its own. Its transfers end, and it finishes all that it has acknowledged.
# shellcheck source=tests/system/stop/common.sh
. "$(dirname "$0")/common.sh"
kind=$1
: "${production_probes:?}"

# The process is at the address of node 1, and node 2 holds the data.
start_node 2 --seed "$(host 2)" --partitions 16 "${production_probes[@]}"
wait_for 20 settled 2 1 || die "node 2 does not come up"
keep_no_snapshots "$(host 2)"
ways=(s3 http rpc)
if [ "$kind" = node ]; then
    server=1
    start_node 1 --seed "$(host 2)" "${servers[@]}" "${production_probes[@]}" --partitions 16
    wait_for 30 settled 1 2 || die "node 1 does not join"
else
    server=m
    start_mount m --seed "$(host 2)" --host "$(host 1)" --rpc-port 3001 "${servers[@]}" "${production_probes[@]}"
    [ "$kind" = unmount ] || ways+=("$work/m/bucket")
fi
use_new_key admin
s3 1 PUT /bucket || die "no bucket"

start_clients transfers transfer
start_clients changes churn "${ways[@]}"
case $kind in
node | signal) kill -TERM "${pid_of[$server]}" ;;
unmount) umount "$work/m" ;;
handover)
    mount.toystore none "$work/m" -o remount,restart &
    asker=$!
    ;;
esac
wait_for 20 grep -q "waiting up to 30 s for HTTP and S3" "$work/m.log" "$work/n1.log" || fail "no wait for the transfers"
end_clients transfers
if [ "$kind" = handover ]; then
    wait "$asker" || fail "the handover: status $?"
    end_clients changes
    umount "$work/m"
fi
wait "${pid_of[$server]}" || fail "the process ends with status $?"
unset "pid_of[$server]"
[ "$kind" = handover ] || end_clients changes

! grep -h "breaking off" "$work"/*.log || fail "a request was broken off"
# The calls of a mount go on until it has gone, so a handover or a signal can cut the last ones off.
[ "$kind" = signal ] || [ "$kind" = handover ] || ! grep -h "are unfinished" "$work"/*.log ||
    fail "deletions were left to a later process"
if [ "$kind" = node ]; then
    start_node 1 --seed "$(host 2)" "${production_probes[@]}"
    wait_for 30 settled 1 2 || die "node 1 does not return"
fi
for port in 8080 9000; do
    cmp <(ts 2 get bucket/large) <(ts 2 get "bucket/uploaded-$port") || fail "the upload to port $port differs"
done
is_tidy 2 || fail "the check has findings"
