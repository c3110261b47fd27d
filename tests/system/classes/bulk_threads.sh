#!/usr/bin/env bash
# Large values pass through bulk threads, not through the event loops. Files arrive whole: with TLS,
# compressed, erasure-coded and through S3, and while a node is paused or stops.
# shellcheck source=tests/system/classes/common.sh
. "$(dirname "$0")/common.sh"
# shellcheck source=tests/system/lib/threads.sh
. "$system_tests/lib/threads.sh"
secret_file=$work/secret size_mib=16
(umask 077 && command toystore secret >"$secret_file")
options+=(--secret-file "$secret_file")

for i in 1 2 3 4; do count_loop_bytes "$i"; done
start_s3_cluster 4 "${options[@]}"
ts 1 config stripe 2 >/dev/null || die "no stripe"
wait_for 60 settled 1 4 || die "the stripe does not settle"
# An export starts background work of its own, which ThreadSanitizer should see too.
start_mount writer --seed "$(host 1)" --host "$(host 101)" --secret-file "$secret_file" -o export
start_mount reader --seed "$(host 1)" --host "$(host 102)" --secret-file "$secret_file"
mkdir "$work"/writer/{copies,coded}
ts 1 class coded coded >/dev/null || die "no class"
random_file random $((size_mib * MIB))
seq 9999999 | head -c $((size_mib * MIB)) >"$work/text"

# loop_mib NAME: the MiB that the process's event loop has moved with read(2), write(2) and their kin.
loop_mib() {
    local task
    for task in "/proc/${pid_of[$1]}/task/"*; do
        [[ $(<"$task/wchan") =~ ^(ep_poll|do_epoll_wait)$ ]] || continue
        awk '/^[rw]char/ { bytes += $2 } END { print int(bytes / 1048576) }' "$task/io"
        return
    done
    return 1
}
loop_stays_below() { # NAME MIB
    local mib
    mib=$(loop_mib "$1") && echo "$mib MiB" && [ "$mib" -lt "$2" ]
}

passes() { # FILE PATH BLOCK
    dd if="$work/$1" of="$work/writer/$2" bs="$3" conv=fsync status=none || fail "writing $2"
    cmp "$work/$1" "$work/reader/$2" || fail "$2 differs"
}

# Forming the cluster costs a loop 3 to 9 MiB, which the bound on its bytes leaves out.
declare -A bytes_before
for i in 1 2 3 4; do bytes_before[$i]=$(od -An -tu8 "$work/loop$i"); done
# The bounds hold for values over 512 KiB, so not for compressed chunks or a small kernel readahead.
for class in copies coded; do
    dd if="$work/random" of="$work/writer/$class/random" bs=1M conv=fsync status=none || fail "writing $class"
    dd if="$work/reader/$class/random" bs=1M iflag=direct status=none | cmp - "$work/random" || fail "$class differs"
done
# The loop of the writer also reads a WRITE that comes after a pause, so it has no such bound.
for name in reader 1 2 3 4; do
    wait_for 10 loop_stays_below "$name" $((size_mib / 2)) || fail "the loop of $name has moved the data"
done
for i in 1 2 3 4; do
    bytes=$(($(od -An -tu8 "$work/loop$i") - bytes_before[$i]))
    ((bytes > 0 && bytes < size_mib * MIB / 8)) || fail "the loop of node $i has sent, received or copied $bytes bytes"
done
for name in reader 1; do
    nice_values=$(ps -L -o nice= "${pid_of[$name]}" | sort -nu | xargs)
    [ "$nice_values" = "$({ nice && nice -n 5 nice; } | uniq | xargs)" ] || fail "the threads of $name have the nice values $nice_values"
done
connections=$(ss -Htn src "$(host 101)" dst "$(host 2):3001" | wc -l)
[ "$connections" = 2 ] || fail "the writer has $connections connections to a node, not one more for chunks"

passes text copies/text 1M
passes text coded/text 1M
passes random copies/small-writes 100K
passes random copies/short-writes 1000K
# Python's buffer is not aligned, so the kernel splits each of these writes.
python3 -c 'import shutil, sys; shutil.copyfileobj(sys.stdin.buffer, sys.stdout.buffer, 1 << 20)' \
    <"$work/random" >"$work/writer/copies/unaligned" || fail "writing from an unaligned buffer"
cmp "$work/random" "$work/reader/copies/unaligned" || fail "the file from an unaligned buffer differs"
s3 1 PUT /copies/object "@$work/random" || fail "S3 PUT"
s3 2 GET /copies/object | cmp - "$work/random" || fail "the object differs"

kill -STOP "${pid_of[4]}"
passes random copies/paused 1M
kill -CONT "${pid_of[4]}"

# A node stops while its connections are lent to threads.
while [ ! -e "$work/stopped" ] && ! has_failed; do passes random copies/stopping 1M; done &
copier=$!
wait_for 60 test -s "$work/reader/copies/stopping" || fail "the copy does not begin"
stop_node 3 || fail "node 3 ends with status $?"
: >"$work/stopped"
wait "$copier"

for name in writer reader; do
    wait_for 30 umount "$work/$name" || fail "$name stays mounted"
    wait "${pid_of[$name]}" || fail "$name ends with status $?"
    unset "pid_of[$name]"
done
for i in 1 2 4; do stop_node "$i" || fail "node $i ends with status $?"; done
no_sanitizer_report
