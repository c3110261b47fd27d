#!/usr/bin/env bash
# Data directories that are not what they should be: refused in words, nothing made in their place.
# A disk that is not mounted, at the start or suddenly; a store of a newer version; a database that is
# gone, or only its CURRENT; a log with garbage at its end.
. "$(dirname "$0")/../lib.sh"
refused() { # I WORDS [options]
    local said status
    said=$(timeout 20 toystored --data "$work/d$1" --host "$(host "$1")" --name "n$1" "${@:3}" 2>&1)
    status=$?
    [ "$status" != 0 ] && [ "$status" != 124 ] || fail "node $1 starts: $2"
    grep -q "$2" <<<"$said" || fail "no word of '$2': $said"
}
back() { # I KEYS
    start_node "$1"
    wait_for 20 settled "$1" 1 || die "node $1 does not come back"
    check_keys "$1" "$2" 10
}

# Not mounted.
mkdir "$work/disk1"
mount -t tmpfs -o size=64m tmpfs "$work/disk1" || die "no tmpfs"
ln -s disk1/data "$work/d1"
mkdir "$work/disk1/data"
start_node 1
wait_for 20 settled 1 1 || die "node 1 does not come up"
put_keys 1 k 10
stop_node 1
mount --move "$work/disk1" /mnt || die "the disk cannot be moved"
refused 1 "mounted at $work/disk1 and is not now"
mkdir "$work/disk1/data"
refused 1 "mounted at $work/disk1 and is not now" --seed "$(host 2)"
[ -z "$(ls -A "$work/disk1/data")" ] || fail "something was made in place of the disk"
rmdir "$work/disk1/data"
mount --move /mnt "$work/disk1"
back 1 k

# Suddenly not there: nothing is answered from an empty store.
mount --move "$work/disk1" /mnt
mkdir "$work/disk1/data"
for n in 1 2 3 4 5 6; do ts 1 put "away/$n" x 2>/dev/null; done
# Reads work until the node closes the database in order to open it again.
for n in {0..9}; do
    said=$(ts 1 get "k/$n" 2>&1)
    case $?:$said in
    "0:value of k/$n") ;;
    0:* | *"no such file"*) fail "get k/$n without the disk: $said" ;;
    esac
done
[ ! -e "$work/disk1/data/db/CURRENT" ] || fail "an empty store was made in place of the disk"
kill_node 1
rm -rf "$work/disk1/data"
mount --move /mnt "$work/disk1"
back 1 k

# A newer version.
stop_node 1
for known in FORMAT:1 CLUSTER:5; do
    file=${known%:*} format=${known#*:}
    cp "$work/d1/$file" "$work/saved"
    sed -i "s/^\(toystore \|\)$format\$/\177/" "$work/d1/$file"
    refused 1 "made by a newer toystore, in format 77; this one reads up to format $format"
    cp "$work/saved" "$work/d1/$file"
done
back 1 k

# The database is gone; then only the file that names its parts.
stop_node 1
mv "$work/d1/db" "$work/db"
refused 1 "CURRENT is missing, and all of the database"
[ ! -e "$work/d1/db/CURRENT" ] || fail "an empty database was made"
mv "$work/db" "$work/d1/db"
back 1 k
put_keys 1 late 10
kill_node 1

# What a disk may make of the end of a log.
log=$(ls "$work"/d1/db/*.log | tail -n 1)
head -c 300 /dev/urandom >>"$log"
start_node 1
wait_for 20 settled 1 1 || die "node 1 does not come back from garbage at the end of its log"
check_keys 1 k 10
check_keys 1 late 10
stop_node 1
rm "$work/d1/db/CURRENT"
start_node 1
wait_for 20 settled 1 1 || die "node 1 does not come back without CURRENT"
check_keys 1 k 10
check_keys 1 late 10
stop_node 1

skip_final_check "data directories are destroyed on purpose"
# Somebody deletes it under a running node: within a second puts are refused, and the log says why.
toystored --data "$work/d8" --host "$(host 8)" 2>"$work/n8.log" &
pid_of[8]=$!
wait_for 20 settled 8 1 || die "node 8 does not come up"
rm -r "$work/d8"
put_fails() { ! ts 8 put k v; }
wait_for 20 put_fails || fail "puts are acknowledged though the data directory is gone"
grep -q "$work/d8: .*the directory is gone" "$work/n8.log" || fail "the log does not say what is gone"
stop_node 8

# A young node has all in its log: without CURRENT and MANIFEST that is all there is to go by. What a
# start changes stays beside it. When the log is gone, too, no new cluster begins in its place, to say
# that there never was such a key.
toystored --data "$work/d9" --host "$(host 9)" 2>"$work/n9.log" &
pid_of[9]=$!
wait_for 20 settled 9 1 || die "node 9 does not come up"
ts 9 put k v || fail "put"
stop_node 9
rm "$work/d9/db/CURRENT" "$work/d9/db/"MANIFEST-*
toystored --data "$work/d9" --host "$(host 9)" 2>>"$work/n9.log" &
pid_of[9]=$!
wait_for 20 settled 9 1 || die "node 9 does not come back without CURRENT and MANIFEST"
[ "$(ts 9 get k)" = v ] || fail "the key is lost with CURRENT"
stop_node 9
[ -s "$(ls "$work/d9/aside-"*/db/*.log)" ] || fail "the old log is not kept: $(ls "$work/d9")"
mv "$work/d9/db/CURRENT" "$work/current"
mkdir "$work/d9/db/CURRENT"
refused 9 "db/CURRENT: Is a directory: move it away"
rmdir "$work/d9/db/CURRENT"
mv "$work/current" "$work/d9/db/CURRENT"
log=$(ls "$work/d9/db/"*.log | tail -n 1)
mv "$log" "$work/log"
mkdir "$log"
refused 9 "$log is no file: move it away"
rm -r "$work/d9/db/"*
refused 9 "CURRENT is missing, and all of the database"
refused 9 "CURRENT is missing, and all of the database"
printf '\365' | dd of="$work/d9/CLUSTER" bs=1 seek=$(($(stat -c %s "$work/d9/CLUSTER") - 1)) conv=notrunc status=none
refused 9 "CLUSTER is corrupt; to recreate it, run: printf"
sed -i 's/^cluster .*/cluster toistore/; s/\xf5$//' "$work/d9/CLUSTER"
refused 9 'use --cluster "toistore", or if that file is corrupt, recreate it: printf'
sed -i 's/.*/what/' "$work/d9/CLUSTER"
refused 9 "CLUSTER is corrupt; to recreate it, run: printf"
rm "$work/d9/CLUSTER"
refused 9 "CLUSTER is missing; to recreate it, run: printf"
eval "$(toystored --data "$work/d9" --host "$(host 9)" 2>&1 | sed -n 's/.*recreate it, run: //p')"
refused 9 "CURRENT is missing, and all of the database"
odd=(--data "$work/Ann's data" --cluster "it's 100%" --host "$(host 9)")
mkdir "$work/Ann's data" && echo 1 >"$work/Ann's data/FORMAT"
eval "$(toystored "${odd[@]}" 2>&1 | sed -n 's/.*recreate it, run: //p')"
grep -qx "cluster it's 100%" "$work/Ann's data/CLUSTER" || fail "the suggested command fails for a name with a quote"
umount "$work/disk1"
