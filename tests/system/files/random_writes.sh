#!/usr/bin/env bash
# random_writes.sh [ROUNDS]: a program writes small pieces all over two files, with fsyncs, and is killed
# together with its mount. What an fsync had returned for is there, and the file is one version. The
# smaller file is read with the command line as well, and as any MessagePack client does it, for whom a
# node puts it together.
args=("$@")
. "$(dirname "$0")/../lib.sh"
rounds=${args[0]:-3}
script=$(cd "$(dirname "$0")" && pwd)/random_writes.py
export PYTHONPATH=${script%/*}/../lib
start_cluster 3
start_mount reader --seed "$(host 2)"
declare -A size=([large]=24000000 [small]=900000) syncs=([large]=20 [small]=80)
for name in large small; do
    head -c "${size[$name]}" /dev/zero >"$work/reader/$name" || fail "$name"
done

synced_times() { [ "$(grep -c synced "$1")" -ge "$2" ]; }

for ((round = 1; round <= rounds; round++)); do
    start_mount writer --seed "$(host 1)"
    for name in large small; do
        python3 "$script" write "$work/writer/$name" "$work/$name.$round" "$round" 2>/dev/null &
        pid_of[$name]=$!
    done
    for name in large small; do
        wait_for 60 synced_times "$work/$name.$round" "${syncs[$name]}" || fail "few fsyncs of $name return"
    done
    kill -9 "${pid_of[writer]}" "${pid_of[large]}" "${pid_of[small]}"
    wait "${pid_of[writer]}" "${pid_of[large]}" "${pid_of[small]}" 2>/dev/null
    unset "pid_of[writer]" "pid_of[large]" "pid_of[small]"
    umount -l "$work/writer"
    sleep 1 # what was on its way arrives
    for name in large small; do
        logs=()
        for ((i = 1; i <= round; i++)); do logs+=("$work/$name.$i"); done
        python3 "$script" check "$work/reader/$name" "${logs[@]}" || fail "$name after kill $round"
    done
    ts 3 get small >"$work/got" && cmp "$work/got" "$work/reader/small" || fail "toystore get after kill $round"
    python3 -B "$script" get "$(host 3)" small >"$work/got" && cmp "$work/got" "$work/reader/small" ||
        fail "CoordinateGet after kill $round"
done
