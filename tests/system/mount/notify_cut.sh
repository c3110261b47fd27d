#!/usr/bin/env bash
# A read-only mount that was cut off from the cluster tells who watches what was changed meanwhile.
. "$(dirname "$0")/../lib.sh"
start_cluster 3
start_mount b --seed "$(host 1)"
start_mount a --seed "$(host 1)" --host "$(host 9)" -o ro,acl
mkdir "$work/b/w"
inotifywait -m -r --format '%w%f %e' "$work/a" >"$work/heard" 2>"$work/err" &
pid_of[watcher]=$!
wait_for 20 grep -q established "$work/err" || die "inotifywait does not begin: $(cat "$work/err")"
heard() { grep -q "^$work/a/$1\$" "$work/heard"; }
mkdir "$work/b/elsewhere"
echo 1 >"$work/b/elsewhere/one"
mv "$work/b/elsewhere/one" "$work/b/w/one"
wait_for 20 heard "w/one MOVED_TO" || fail "read-only: $(cat "$work/heard")"
# These two will get new contents, but keep their sizes and times.
for size in 100 100000; do
    head -c $size /dev/urandom >"$work/b/elsewhere/$size"
    touch -d @1700000000 "$work/b/elsewhere/$size"
    mv "$work/b/elsewhere/$size" "$work/b/w"
    wait_for 20 heard "w/$size MOVED_TO" || fail "no arrival of $size: $(cat "$work/heard")"
done

cut 9
dead() { ts 1 members | grep -F "$(host 9):" | grep -q dead; }
wait_for 30 dead || fail "nobody notices the cut"
echo 2 >"$work/b/w/meanwhile"
echo 3 >>"$work/b/w/one"
for size in 100 100000; do
    head -c $size /dev/urandom >"$work/$size"
    touch -d @1700000000 "$work/$size"
    cp -p "$work/$size" "$work/b/w"
done
uncut 9
wait_for 60 heard "w/meanwhile CREATE" || fail "what was made meanwhile: $(cat "$work/heard")"
wait_for 20 heard "w/one MODIFY" || fail "what was written to meanwhile: $(cat "$work/heard")"
for size in 100 100000; do
    wait_for 20 heard "w/$size MODIFY" || fail "cp -p to $size meanwhile: $(cat "$work/heard")"
done
exit 0
