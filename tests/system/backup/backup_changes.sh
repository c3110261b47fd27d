#!/usr/bin/env bash
# A backup with an index has what has changed since the one before it, and no more; restored one after the
# other they make the tree as it was, without what was gone. The cluster knows when the last one was begun.
. "$(dirname "$0")/../lib.sh"
start_cluster 1 --http 8001
start_mount m --seed "$(host 1)" --host 127.0.0.21
tree=$work/m
listing() { # DIR: without what changes in a directory as its entries do
    (cd "$1" && find . -mindepth 1 -printf '%P|%y|%m|%n|%s|%T@|%l\n' | sed 's/^\(.*|d|[0-7]*|\).*/\1/' | LC_ALL=C sort
        find . -type f -exec md5sum {} + | LC_ALL=C sort)
}
back_up() { # NAME
    last_began_s=$EPOCHSECONDS
    ts 1 backup "$work/$1.tar" --index "$work/index" || fail "backup $1: status $?"
    listing "$tree" >"$work/$1.listing"
}

mkdir -p "$tree/stays/deep" "$tree/goes/deep" "$tree/becomes a file" "$tree/moves"
head -c 5000000 /dev/urandom >"$tree/stays/large"
for name in stays/deep/a goes/deep/b "becomes a file/c" moves/d changes grows shrinks goes-too "becomes a directory" linked; do
    echo "$name" >"$tree/$name"
done
back_up full
[ "$(stat -c %s "$work/full.tar")" -gt 5000000 ] || fail "the first backup has not all"

back_up same
[ "$(stat -c %s "$work/same.tar")" -lt 20000 ] || fail "nothing has changed, but the backup has $(tar -tf "$work/same.tar" | xargs)"

rm -r "$tree/goes" "$tree/goes-too" "$tree/becomes a file" "$tree/becomes a directory"
echo "now a file" >"$tree/becomes a file"
mkdir "$tree/becomes a directory" && echo in >"$tree/becomes a directory/in"
mv "$tree/moves" "$tree/moved"
touch -r "$tree/changes" "$work/time"
echo CHANGES >"$tree/changes" && touch -r "$work/time" "$tree/changes" # the same size and time
echo more >>"$tree/grows" && : >"$tree/shrinks" && chmod 600 "$tree/stays/deep/a"
ln "$tree/linked" "$tree/stays/link" && printf new >"$tree/$(printf 'a name\nof two lines')"
back_up second
[ "$(stat -c %s "$work/second.tar")" -lt 100000 ] || fail "what has not changed is in the second backup"
rm "$tree/grows" && echo third >"$tree/third"
back_up third

for name in full same second third; do
    ts 1 restore "$work/$name.tar" "restored" || fail "restore of $name: status $?"
    listing "$tree/restored" | diff "$work/$name.listing" - >"$work/differs" || fail "after $name: $(head -n 5 "$work/differs")"
done

mkdir "$work/set" && mv "$work/full.tar" "$work/set/1.tar" && mv "$work/third.tar" "$work/set/3.tar" &&
    mv "$work/second.tar" "$work/set/2.tar"
ts 1 restore "$work/set" all || fail "restore of a set: status $?"
listing "$tree/all" | diff "$work/third.listing" - >"$work/differs" || fail "after a set: $(head -n 5 "$work/differs")"

# Its time, for an alert; and an index of something else is refused.
metric() { curl -sf "http://127.0.0.1:8001/.toystore/metrics" | sed -n 's/^toystore_last_backup_timestamp_seconds //p'; }
[ "$(metric)" -ge "$last_began_s" ] && [ "$(metric)" -le "$EPOCHSECONDS" ] ||
    fail "the time of the last backup: '$(metric)'"
ts 1 backup "$work/part.tar" stays --index "$work/index" 2>"$work/said" && fail "an index of another directory is taken"
grep -q "is the index of backups of /" "$work/said" || fail "it says: $(cat "$work/said")"
[ ! -e "$work/part.tar" ] || fail "and there is a backup all the same"
exit 0
