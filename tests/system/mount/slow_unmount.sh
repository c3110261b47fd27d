#!/usr/bin/env bash
# A backlog that needs longer than -o timeout on a slow link is published in full, after an unmount and after a signal.
# slow_unmount.sh long: the backlog also outlasts the time limit of the process after a signal.
# shellcheck source=/dev/null
. "$(dirname "$0")/../lib.sh"
: "${work:?}"
declare -A pid_of
endings=(umount signal) rate=${RATE:-2mbit} least_s=2
[ "${1:-}" != long ] || endings=(signal) rate=${RATE:-200kbit} least_s=42

start_cluster 1 --partitions 32 --probe-interval 1000
ip link set lo mtu 1500
mkdir "$work/files"
head -c $((300 * 4096)) /dev/urandom | split --bytes 4096 - "$work/files/"
for ending in "${endings[@]}"; do
    start_mount m --seed "$(host 1)" --host "$(host 9)" --probe-interval 1000 -o delegate,timeout=3
    mkdir "$work/m/$ending"
    tc qdisc add dev lo root tbf rate "$rate" burst 32k latency 500ms || skip "the kernel cannot limit a link's rate"
    cp "$work"/files/* "$work/m/$ending" || die "cannot write"
    began=$SECONDS
    if [ "$ending" = umount ]; then umount "$work/m"; else kill -TERM "${pid_of[m]}"; fi
    wait "${pid_of[m]}" || fail "$ending: the mount ends with status $?"
    echo "$ending: $((SECONDS - began)) s"
    has_failed || ((SECONDS - began >= least_s)) || fail "$ending: the backlog was too small to reach the time limit"
    tc qdisc delete dev lo root
    start_mount m --seed "$(host 1)" --host "$(host 9)"
    diff -r "$work/files" "$work/m/$ending" >"$work/diff.log" || fail "$ending: $(wc -l <"$work/diff.log") closed files are lost"
    stop_node m
done
