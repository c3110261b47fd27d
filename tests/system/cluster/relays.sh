#!/usr/bin/env bash
# A client mount sends each byte once, also over TLS. No write fails when a node that relays its chunks
# is killed or stalls, the other nodes' memory stays bounded, and the node gets its copies afterwards.
. "$(dirname "$0")/../lib.sh"
export secret_file=$work/secret.key
(umask 077 && toystore secret >"$secret_file")
options=(--secret-file "$secret_file" "${production_probes[@]}")
start_cluster 3 "${options[@]}"
head -c 32M /dev/urandom >"$work/data"
files=()

write() { cp "$work/data" "$work/m/$1" && sync "$work/m/$1"; }
# A new mount has no reason yet to avoid any node as a relay.
mount_anew() {
    if [ -n "${pid_of[m]:-}" ]; then
        umount "$work/m" && wait "${pid_of[m]}" || die "the mount does not end well"
    fi
    start_mount m --seed "$(host 1)" "${options[@]}"
}
# Only a relay gets a chunk from the mount itself.
has_unread_chunk_of_mount() { # I
    local port
    for port in $(ss -tnpHO dst "$(host "$1")" | grep -F "pid=${pid_of[m]}," | awk '{print $4}'); do
        ss -tnHO src "$(host "$1")" dst "$port" | awk '$2 > 32768' | grep . && return
    done
    return 1
}

# A busy machine can make a relay overdue, so one of several writes must show the ratio.
sends_once() {
    local before percent
    before=$(acknowledged_bytes m)
    write once || fail "the write fails"
    percent=$((($(acknowledged_bytes m) - before) * 100 / (32 << 20)))
    echo "the mount has sent $percent %"
    ((percent >= 100 && percent <= 110))
}
mount_anew
wait_for 30 sends_once || fail "the mount sends bytes more than once"
files+=(once)

# Starts the process $writer, and leaves node I stopped with one of its chunks. On a busy machine the
# node may look distant and get none, so that takes several attempts.
stop_relay_during_write() { # I
    local attempt
    for ((attempt = 0; attempt < 5; attempt++)); do
        mount_anew
        # A chunk of this size opens the connections to all nodes, and needs no relay.
        head -c 100K "$work/data" >"$work/m/small" && sync "$work/m/small" || fail "a small write fails"
        kill -STOP "${pid_of[$1]}"
        write "killed$1" &
        writer=$!
        wait_for 10 has_unread_chunk_of_mount "$1" && return
        kill -CONT "${pid_of[$1]}"
        wait "$writer" || fail "the write fails while node $1 is stopped"
    done
    die "node $1 never relays"
}

for victim in 1 2 3; do
    stop_relay_during_write "$victim"
    kill_node "$victim"
    wait "$writer" || fail "the write fails when node $victim is killed"
    files+=("killed$victim")
    start_node "$victim" "${options[@]}"
    wait_for 90 ts "$victim" status || die "node $victim does not catch up"
done

peak_mib() { awk '/^VmHWM/ {print int($2 / 1024)}' "/proc/${pid_of[$1]}/status"; }
mount_anew
write before-stall || fail "the write before the stall fails"
declare -A peak_before=([1]=$(peak_mib 1) [2]=$(peak_mib 2) [m]=$(peak_mib m))
kill -STOP "${pid_of[3]}"
for ((n = 0; n < 16; n++)); do
    write "stalled$n" || fail "write $n fails while node 3 is stopped"
    files+=("stalled$n")
done
for name in 1 2 m; do
    grown=$(($(peak_mib $name) - peak_before[$name]))
    echo "the peak memory of $name has grown by $grown MiB"
    # A sanitizer keeps freed memory.
    ((grown < 128)) || grep -q 'lib[at]san' "/proc/${pid_of[$name]}/maps" ||
        fail "$name needs $grown MiB more while node 3 is stopped"
done
kill -CONT "${pid_of[3]}"
wait_for 120 ts 3 status || fail "node 3 does not catch up"

mount_anew
for name in "${files[@]}"; do
    cmp "$work/data" "$work/m/$name" || fail "$name differs"
done
