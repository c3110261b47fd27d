#!/usr/bin/env bash
# toystore put uploads while its input is still open, and reads while it waits for the node; see
# put_stream.py.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
start_cluster 1 "${production_probes[@]}"
keep_no_snapshots "$(host 1)"

# These producers pause for longer than the command waits for an answer (35 s), and than a sweep waits
# here (15 s). They have their own cluster, so that their chunks are not counted below.
start_node 2 --seed "$(host 2)" --probe-interval 50
wait_for 20 settled 2 1 || die "node 2 does not come up"
head -c 5M /dev/urandom >"$work/data"
for size in 10 3000000; do
    { head -c $size "$work/data"; sleep 40; tail -c +$((size + 1)) "$work/data"; } | ts 2 put "paused$size" &
    pid_of[$size]=$!
done

python3 -B "$(dirname "$0")/put_stream.py" "$(host 1)" "$(host 9)" "$work" || fail "put_stream.py"

# A file that is moved away during an upload keeps its contents, whether it is inline or not.
start_mount m --seed "$(host 1)" --host "$(host 101)"
put_across_move() { # KEY SOURCE TARGET
    { head -c 4M "$work/data" && mv "$work/m/$2" "$work/m/$3"; } | ts 1 put "$1" 2>"$work/said" &&
        fail "put $1 succeeds although $2 was moved"
    grep -q 'nothing was stored' "$work/said" || fail "put $1 says: $(cat "$work/said")"
}
for old_size in 10 100000; do
    head -c $old_size /dev/urandom >"$work/old"
    ts 1 put "d$old_size/f" <"$work/old"
    put_across_move "d$old_size/f" "d$old_size/f" "d$old_size/g"
    put_across_move "d$old_size/g" "d$old_size" "e$old_size"
    ts 1 get "e$old_size/g" | cmp - "$work/old" || fail "a put has followed a file of $old_size bytes"
done

for size in 10 3000000; do
    wait "${pid_of[$size]}" || fail "a pause after $size bytes: status $?"
    unset "pid_of[$size]"
    ts 2 get "paused$size" | cmp - "$work/data" || fail "a pause after $size bytes changes the file"
done
