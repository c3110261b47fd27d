#!/usr/bin/env bash
# A backlog that needs longer than -o timeout on a slow link is published in full, after an unmount and after a signal.
# slow_unmount.sh long: the link is so slow that puts time out, and that the backlog outlasts the time limit of a signal.
# shellcheck source=/dev/null
. "$(dirname "$0")/../lib.sh"
: "${work:?}"
declare -A pid_of
endings=(umount signal) rate=2500kbit timeout_s=3 least_s=4
[ "${1:-}" != long ] || endings=(signal) rate=600kbit timeout_s=10 least_s=51
client=$(host 9)

# Limits each direction of the mount's link, and nothing between the nodes.
slow_down() {
    tc qdisc add dev lo root handle 1: htb &&
        tc class add dev lo parent 1: classid 1:1 htb rate "$rate" && tc qdisc add dev lo parent 1:1 pfifo limit 20 &&
        tc class add dev lo parent 1: classid 1:2 htb rate "$rate" && tc qdisc add dev lo parent 1:2 pfifo limit 20 &&
        tc filter add dev lo parent 1: protocol ip u32 match ip src "$client" flowid 1:1 &&
        tc filter add dev lo parent 1: protocol ip u32 match ip dst "$client" flowid 1:2
}

ip link set lo mtu 1500 gso_max_segs 1
start_cluster 3 --partitions 32 --probe-interval 1000
mkdir "$work/files"
head -c $((100 * 12288)) /dev/urandom | split --bytes 12288 - "$work/files/"
for ending in "${endings[@]}"; do
    start_mount m --seed "$(host 1)" --host "$client" --probe-interval 1000 -o delegate,timeout=$timeout_s
    mkdir "$work/m/$ending"
    slow_down || skip "the kernel cannot limit a link's rate"
    cp "$work"/files/* "$work/m/$ending" || die "cannot write"
    began=$SECONDS
    if [ "$ending" = umount ]; then umount "$work/m"; else kill -TERM "${pid_of[m]}"; fi
    wait "${pid_of[m]}" || fail "$ending: the mount ends with status $?"
    echo "$ending: $((SECONDS - began)) s"
    has_failed || ((SECONDS - began >= least_s)) || fail "$ending: the backlog was too small to reach the time limit"
    tc qdisc delete dev lo root
    start_mount m --seed "$(host 1)" --host "$client"
    diff -r "$work/files" "$work/m/$ending" >"$work/diff.log" || fail "$ending: $(wc -l <"$work/diff.log") closed files are lost"
    stop_node m
done
