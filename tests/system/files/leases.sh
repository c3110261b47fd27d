#!/usr/bin/env bash
# Two mounts and what one remembers of what the other changes: the newest is seen at once, each time,
# also by who slept, and after who was killed; and what nobody changes is not asked for again.
. "$(dirname "$0")/../lib.sh"
start_cluster 3
start_mount a --seed "$(host 1)"
start_mount b --seed "$(host 2)"
start_mount asks --seed "$(host 3)" -o cache=none
mkdir -p "$work/a/dir/deep"
metric() { json_number "$2" <"$work/$1/.toystore/metrics"; } # MOUNT NAME

for ((i = 0; i < 150; i++)); do
    echo "$i" >"$work/a/dir/deep/file"
    for m in b asks a; do
        [ "$(cat "$work/$m/dir/deep/file")" = "$i" ] || fail "$m shows an older value than $i"
    done
    [ $((i % 5)) != 0 ] && continue
    rm "$work/b/dir/deep/file"
    for m in a asks b; do [ ! -e "$work/$m/dir/deep/file" ] || fail "$m shows a file that is gone"; done
done

echo still >"$work/a/dir/deep/file"
cat "$work/b/dir/deep/file" >/dev/null # so that the loop begins with it known
asked=$(metric b rpc_calls)
for ((i = 0; i < 500; i++)); do [ -f "$work/b/dir/deep/file" ] || fail "it is gone"; done
asked=$(($(metric b rpc_calls) - asked))
[ "$asked" -lt 1000 ] || fail "$asked questions for 500 looks along a path of three names"
[ "$(metric b lease_answers)" -gt 500 ] || fail "nothing is answered from memory"
[ "$(metric b lease_recalls)" -gt 100 ] || fail "nobody says what changes"
[ "$(metric asks lease_answers)" = 0 ] || fail "-o cache=none answers from memory"

# Who sleeps cannot be told: it is waited for, and what it then shows is new.
kill -STOP "${pid_of[b]}"
echo slept >"$work/a/dir/deep/file" || fail "a mount that sleeps stops writers"
kill -CONT "${pid_of[b]}"
[ "$(cat "$work/b/dir/deep/file")" = slept ] || fail "who slept shows something old"
kill_node b
echo killed >"$work/a/dir/deep/file" || fail "a mount that was killed stops writers"
[ "$(cat "$work/asks/dir/deep/file")" = killed ] || fail "the write after a kill is not there"

# Owners forget whom they have told when they are killed.
start_mount c --seed "$(host 2)"
for i in 1 2 3; do
    cat "$work/c/dir/deep/file" >/dev/null
    kill_node "$i"
    start_node "$i"
    echo "without $i" >"$work/a/dir/deep/file" || fail "no write while node $i starts again"
    [ "$(cat "$work/c/dir/deep/file")" = "without $i" ] || fail "an older value since node $i was killed"
    wait_for 30 settled "$i" 3 || die "node $i does not come back"
done
