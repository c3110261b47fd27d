#!/usr/bin/env bash
# The index advances only with a complete archive, and the nightly job keeps usable chains.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
nightly=$(realpath "$(dirname "$0")/../../../fs/service/backup")
start_cluster 1
start_mount m --seed "$(host 1)" --host 127.0.0.21
m=$work/m
cd "$work" || die "no scratch directory"
mkdir -p set disk "$m/t/keep" && echo precious >"$m/t/keep/f"
same() { # CHAIN COPY
    ts 1 restore "$1" "$2" || fail "restore of $1: status $?"
    diff -r "$m/t" "$m/$2" || fail "$1 does not restore the tree"
}
refused() { # WORDS ARGUMENT...
    local words=$1
    shift
    ts 1 backup "$@" >/dev/null 2>said && fail "backup $*: status 0"
    grep -q "$words" said || fail "backup $*: says: $(cat said)"
    cmp -s set/index index.before || fail "backup $*: the index has changed"
}

ts 1 backup set/1.tar t --index set/index || die "backup: status $?"
cp set/index index.before
head -c 2000000 /dev/urandom >"$m/t/large"
mount -t tmpfs -o size=1m tmpfs disk || die "no tmpfs"
refused "No space" disk/2.tar t --index set/index
refused "No space" /dev/full t --index set/index
refused "different files" set/./index t --index set/index
refused "cannot write the index" set/2.tar t --index missing/index
head -c -3 set/index >short
refused corrupt set/2.tar t --index short

# One backup at a time; and one whose reader goes away does not count.
mkfifo pipe
ts 1 backup - t --index set/index >pipe &
blocked=$!
exec 7<pipe
head -c 1 <&7 >/dev/null
refused "another backup" set/2.tar t --index set/index
exec 7<&-
wait "$blocked" && fail "a backup without a reader succeeds"
cmp -s set/index index.before || fail "the index has advanced without an archive"

# A crash just before the index is renamed: the next archive is right with and without the last one.
mv "$m/t/keep" "$m/t/aside"
ts 1 backup set/2.tar t --index set/index || fail "backup: status $?"
mv set/index set/index.pending && cp index.before set/index
mv "$m/t/aside" "$m/t/keep"
ts 1 backup set/3.tar t --index set/index || fail "backup after a crash: status $?"
[ "$(echo set/*)" = "set/1.tar set/2.tar set/3.tar set/index" ] || fail "left behind: $(echo set/*)"
same set with
rm set/2.tar
same set without

# The nightly job, with a clock of our own.
mkdir bin
printf '#!/bin/sh\nexec %s --node %s "$@"\n' "$(command -v toystore)" "$(host 1)" >bin/toystore
# shellcheck disable=SC2016 # for that script to expand
printf '#!/bin/sh\nexec %s -d "$NOW" "$@"\n' "$(command -v date)" >bin/date
chmod +x bin/*
night() { NOW=$1 PATH=$work/bin:$PATH sh "$nightly" "$work/nights" || fail "the night of $1: status $?"; }
rm -r "$m/with" "$m/without"
mkdir -p nights/2029-W50 nights/2029-W51 nights/2029-W52 nights/2030-W02 nights/2031-W01
cp set/1.tar nights/2029-W50
cp set/1.tar nights/2029-W51
touch nights/2029-W52/unfinished-backup.x nights/2031-W01/later.tar
cp set/index nights/2030-W02/index
night "2030-01-09 02:00"
[ "$(cd nights && echo *)" = "2029-W51 2030-W02 2031-W01" ] || fail "the weeks are $(echo nights/*)"
echo newer >"$m/t/keep/f"
night "2030-01-08 02:00"
ts 1 restore nights/2030-W02 week || fail "restore of the week: status $?"
diff -r "$m/t" "$m/week/t" || fail "the week does not restore the tree after the clock went back"

# A week is deleted only if two later ones are intact.
weeks_are() { [ "$(cd nights && echo * | sed -E 's/(broken|cluster)\.[[:alnum:]]*/\1/g')" = "$1" ] || fail "the weeks are $(echo nights/*)"; }
rm -r "$m/week" nights/2031-W01
archives=(nights/2030-W02/*.tar)
rm "${archives[0]}"
night "2030-01-14 02:00"
weeks_are "2029-W51 2030-W02 2030-W03"

# A chain that has lost its last archive is not continued.
echo lost >"$m/t/keep/f"
night "2030-01-15 02:00"
rm nights/2030-W03/2030-01-15*.tar
NOW="2030-01-16 02:00" PATH=$work/bin:$PATH sh "$nightly" "$work/nights" && fail "a broken chain is not reported"
weeks_are "2029-W51 2030-W02 2030-W03 2030-W03.broken"
ts 1 restore nights/2030-W03 week || fail "restore of the new chain: status $?"
diff -r "$m/t" "$m/week/t" || fail "the new chain does not restore the tree"
rm -r nights/*.broken.*

# The backups of a lost cluster outlast its successor's.
umount "$m"
wait "${pid_of[m]}" # or the successor may join the mount's cluster
kill_node 1
NOW="2030-01-17 02:00" PATH=$work/bin:$PATH sh "$nightly" "$work/nights" && fail "a night without a cluster succeeds"
weeks_are "2029-W51 2030-W02 2030-W03"
rm -r "$work/d1"
start_cluster 1
for day in 17 21 28; do night "2030-01-$day 02:00"; done
weeks_are "2030-W04 2030-W05 former-cluster"
ts 1 restore nights/former-cluster.*/2030-W03 || fail "restore of the former cluster: status $?"
[ "$(ts 1 get t/keep/f)" = lost ] || fail "the former cluster's files are gone"
