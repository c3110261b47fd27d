#!/usr/bin/env bash
# inotifywait on one mount hears of what another one does, as it does of a plain directory. Whatever ends the mount
# meanwhile, its processes end, and nothing is made below the mount point.
. "$(dirname "$0")/../lib.sh"
start_cluster 3
start_mount a --seed "$(host 1)"
start_mount b --seed "$(host 2)"
start_mount deaf --seed "$(host 3)" -o notify=off
mkdir "$work/plain" "$work/b/w" "$work/b/elsewhere" "$work/elsewhere"

listen() { # NAME DIRECTORY
    inotifywait -m -r --format '%w|%f %e' "$2" >>"$work/$1.heard" 2>"$work/$1.err" &
    pid_of[listens to $1]=$!
    wait_for 20 grep -q established "$work/$1.err" || die "inotifywait does not begin: $(cat "$work/$1.err")"
}
listen plain "$work/plain"
listen a "$work/a/w"
listen deaf "$work/deaf/w"

# What was heard, without the reading of directories.
heard() { # NAME DIRECTORY
    sed "s#^$2##; /OPEN,ISDIR/d; /ACCESS,ISDIR/d; /CLOSE_NOWRITE/d" "$work/$1.heard"
}
order="cat"
same() { diff <(heard plain "$work/plain" | $order) <(heard a "$work/a/w" | $order); }

# both COMMAND: in the plain directory, then through the other mount; the first one must hear the same.
both() {
    (cd "$work/plain" && eval "$1") && (cd "$work/b/w" && eval "$1") || fail "$1"
    wait_for 20 same || die "after $1"
}
both 'echo 1 >f'
both 'echo 2 >>f'
both 'chmod 600 f'
both 'mkdir d'
both 'echo 3 >d/g'
both 'mv f h'
both 'echo 4 >new'
both 'mv new h' # replaced
both 'mv h d/h'
both 'mv d e' # with what watches it
both 'echo 5 >e/x'
both 'ln -s x link'
both 'rm link'
both 'mkfifo fifo'
both 'echo 7 >../elsewhere/y; mv ../elsewhere/y .' # from where nobody looks
both 'mv y ../elsewhere'
both 'rm e/x'
order="sort -u" # a large file is written in several steps, and each directory has an order of its own
both 'head -c 3000000 /dev/zero >large'
both 'echo 6 >>large'
both 'mv large e'
both 'ln e/large hard'
both 'mkdir many'
both 'mkdir many/1 many/2 many/3'
both 'rm -rf many e'
[ "$(heard deaf "$work/deaf/w" | wc -l)" = 0 ] || fail "notify=off, and this was heard: $(heard deaf "$work/deaf/w")"

# What a program here does is told once, by the kernel.
own='echo 8 >own && mv own own2 && rm own2'
: >"$work/plain.heard"
: >"$work/a.heard"
(cd "$work/plain" && eval "$own") && (cd "$work/a/w" && eval "$own") || fail "$own"
order="cat"
both 'echo 9 >last'

# One file, watched by itself.
inotifywait -q -t 20 -e modify "$work/a/w/last" >"$work/one" &
one=$!
watched() { grep -qs inotify "/proc/$one/fdinfo"/*; }
wait_for 10 watched
echo 10 >>"$work/b/w/last"
wait "$one" || fail "who watches one file is not told"
for name in plain a deaf; do kill_node "listens to $name"; done

# The end, whenever it comes. inotifywait does not watch a directory out of which something goes while it begins:
# so something is changed at the top, too.
change() {
    while [ ! -e "$work/enough" ]; do
        echo 1 >"$work/b/top"
        for i in 1 2 3 4 5; do
            echo 1 >"$work/b/w/f$i"
            mkdir -p "$work/b/w/d$i/e"
            mv "$work/b/w/f$i" "$work/b/w/d$i"
        done
        rm -rf "$work/b/w"/[df]?
    done 2>/dev/null
}
change &
pid_of[changing]=$!
ended() { ! kill -0 "${pid_of[a]}" 2>/dev/null; }
for end in umount -9 -TERM umount -9 -TERM umount; do
    inotifywait -m -r "$work/a" >"$work/heard" 2>/dev/null &
    pid_of[watcher]=$!
    wait_for 20 test -s "$work/heard" || fail "nothing is heard before $end"
    if [ $end = umount ]; then
        wait_for 10 umount "$work/a" || fail "umount" # inotifywait reads new directories
    else
        kill $end "${pid_of[a]}"
    fi
    # shellcheck disable=SC2009 # pgrep does not show threads and what they wait for
    wait_for 20 ended || die "after $end the mount does not end: $(ps -eLo pid,stat,wchan:30,comm | grep toystore)"
    kill_node watcher
    wait "${pid_of[a]}" 2>/dev/null
    umount -l "$work/a" 2>/dev/null
    [ -z "$(ls -A "$work/a")" ] || fail "below the mount point: $(ls -A "$work/a")"
    start_mount a --seed "$(host 1)"
done
touch "$work/enough"
wait "${pid_of[changing]}"
exit 0
