#!/usr/bin/env bash
# `--root photos` shows one directory of the store alone. It follows when others rename it, ends with its
# umount, and leads nowhere else.
. "$(dirname "$0")/../lib.sh"
start_node 1
wait_for 20 settled 1 1 || die "node 1 does not come up"
start_mount all --seed "$(host 1)"
all=$work/all p=$work/p
mkdir -p "$all/photos/2019" "$all/other" && echo one >"$all/photos/2019/one" || fail "files"
ln -s /etc "$all/photos/etc"
ln -s photos "$all/link"
ln "$all/photos/2019/one" "$all/other/one" || fail "a second name"

start_mount p --seed "$(host 1)" --root /photos/
[ "$(ls -A "$p")" = $'2019\netc' ] || fail "there is: $(ls -A "$p")"
[ -e "$p/.toystore" ] && fail ".toystore is there"
[ "$(cd "$p/2019" && /bin/pwd)" = "$p/2019" ] || fail "getcwd: $(cd "$p/2019" && /bin/pwd)"
[ "$(ls "$p/2019/../..")" = "$(ls "$work")" ] || fail "above it is: $(ls "$p/2019/../..")"
[ "$(df --output=target "$p/2019" | tail -n 1)" = "$p" ] || fail "df: $(df "$p/2019")"
echo two >"$p/2019/two" || fail "no file can be made"
[ "$(cat "$all/photos/2019/two")" = two ] || fail "others see $(cat "$all/photos/2019/two")"
mv "$p/2019" "$p/2020" && ln "$p/2020/two" "$p/three" || fail "renames and links"
[ "$(stat -c %h "$p/2020/one")" = 2 ] || fail "a file has $(stat -c %h "$p/2020/one") names"

# Who watches hears of others.
inotifywait -m -r --format '%w%f %e' "$p" >"$work/heard" 2>"$work/watcher" &
pid_of[watcher]=$!
wait_for 20 grep -q established "$work/watcher" || die "inotifywait does not begin: $(cat "$work/watcher")"
hears() { # COMMAND EVENT...
    local event
    $1 || fail "$1"
    for event in "${@:2}"; do
        wait_for 20 grep -qF "$p/$event" "$work/heard" || fail "$1: $event: $(cat "$work/heard")"
    done
}
echo alone >"$all/other/alone"
hears "mkdir $all/photos/new" "new CREATE,ISDIR"
hears "cp $all/other/alone $all/photos/2020/more" "2020/more CREATE" "2020/more CLOSE_WRITE"
hears "mv $all/photos/2020/more $all/photos/new" "2020/more MOVED_FROM" "new/more MOVED_TO"
hears "mv $all/other/alone $all/photos/came" "came MOVED_TO"
hears "mv $all/photos/came $all/other/alone" "came MOVED_FROM"
rm -r "$all/photos/new"

# Others rename it.
mv "$all/photos" "$all/other/pictures" || fail "it cannot be renamed"
follows() { echo four >"$p/four" && [ "$(cat "$all/other/pictures/four")" = four ]; }
wait_for 20 follows || fail "it does not follow: $(ls "$p" "$all/other/pictures")"
[ "$(cat "$p/three")" = two ] || fail "a file is not there any more"
touch "$all/other/pictures/late"
wait_for 20 grep -qF "$p/late CREATE" "$work/heard" || fail "nothing is heard once it was renamed: $(cat "$work/heard")"
kill_node watcher
rm "$p/late"

umount "$p" || fail "umount"
ended() { ! grep -q "State:.[^Z]" "/proc/${pid_of[p]}/status"; }
wait_for 20 ended || die "its process goes on"
wait "${pid_of[p]}" || fail "its process ends with $?"
[ -z "$(ls -A "$p")" ] || fail "something is left: $(ls -A "$p")"
grep -c " $work/.* fuse.toystore" /proc/mounts | grep -qx 1 || fail "mounts are left: $(cat /proc/mounts)"

# What a killed process leaves is taken away by the next mount; a signal ends one well.
start_mount p --seed "$(host 1)" --root=other/pictures
kill -9 "${pid_of[p]}"
wait "${pid_of[p]}" 2>/dev/null
start_mount p --seed "$(host 1)" -o ro,root=other/pictures
[ "$(cat "$p/three")" = two ] || fail "after a kill: $(ls "$p")"
touch "$p/five" 2>/dev/null && fail "-o ro does not hold"
kill -TERM "${pid_of[p]}"
wait "${pid_of[p]}" || fail "a signal ends it with $?"
answers "$p" && fail "it is still mounted"

refused() { # WORDS ROOT
    timeout 60 mount.toystore "$p" --seed "$(host 1)" --root "$2" 2>"$work/said" && fail "--root $2 is taken"
    grep -q -- "$1" "$work/said" || fail "--root $2: $(cat "$work/said")"
    answers "$p" && fail "--root $2 leaves a mount"
}
refused "no such directory in the store; create it first" nothing
refused "no such snapshot" /.toystore/at/never
refused "not a directory" other/one
refused "contains a symbolic link" link
refused "contains a symbolic link" other/pictures/etc
refused "leads out of the store" ../all
refused "expected a directory of the store" /
exit 0
