#!/usr/bin/env bash
# Snapshots: each shows the files as they were, complete, whatever has changed since.
. "$(dirname "$0")/../lib.sh"

# A minute lasts longer than the test, so a snapshot is taken only where the test steps the clock.
minute_s=590
echo 0 >"$work/clock"
export FAULTS_CLOCK=$work/clock LD_PRELOAD=$BUILD/tests/system/libfaults.so ASAN_OPTIONS=verify_asan_link_order=0
# Steps to 100 s after the next full minute, when that minute is due to be sealed.
next_minute() { # [MINUTES]: steps so many minutes instead of one
    echo $(($(cat "$work/clock") + ${1:-1} * minute_s - $(date +%s) % minute_s + 100)) >"$work/clock.new"
    mv "$work/clock.new" "$work/clock"
}
next_minute
start_cluster 3
start_mount mount --seed "$(host 1)"
top=$work/mount
mkdir "$top/docs" # older than the first snapshot
head -c 12000000 /dev/urandom >"$top/docs/inside"
sync "$top"
"$SHORT_MINUTES" "$(host 1)" $minute_s || die "snapshots cannot be enabled"

has_snapshots() { ts "$1" history | grep -q '\..*\.'; } # with seconds
gets_snapshots() { wait_for 2 has_snapshots "$1" || { next_minute && false; }; }
for i in 1 2 3; do # each keeps from now on what it is to keep
    wait_for 60 gets_snapshots "$i" || die "node $i has no snapshot that can be read"
done
ts 1 config retention 1m:110m || die "no schedule" # by default, a snapshot is kept for ten minutes
newest() { ts 1 history | awk 'END { print $1 }'; }
passed() { [[ "$(newest)" > "$1" ]]; }
now() { date -u +%Y-%m-%dT%H.%M.%S; }
# Prints the first snapshot that has all changes so far, once it can be read.
next_snapshot() { # [MINUTES later]
    local done_at
    done_at=$(now)
    next_minute "$@"
    wait_for 30 passed "$done_at" >&2 || die "no snapshot follows $done_at"
    ts 1 history | awk -v after="$done_at" '$1 > after { print $1; exit }'
}

mkdir -p "$top/docs/old"
echo one >"$top/docs/small"
head -c 3000000 /dev/urandom >"$top/docs/large"
head -c 20000 /dev/urandom >"$top/docs/middle"
ln -s small "$top/docs/link"
echo deep >"$top/docs/old/deep"
cp -a "$top/docs" "$work/kept"
sync "$top"
then=$(next_snapshot)

echo two >"$top/docs/small"
head -c 1000000 /dev/urandom | dd of="$top/docs/inside" bs=1M seek=2 conv=notrunc status=none
head -c 3000000 /dev/urandom >"$top/docs/large"
head -c 20000 /dev/urandom >"$top/docs/middle"
mv "$top/docs/old" "$top/docs/new"
rm "$top/docs/link"
echo more >"$top/docs/more"
later=$(next_snapshot)
rm -r "$top/docs"

[ "$(ts 1 get --at "$then" docs/small)" = one ] || fail "a small file is not as it was"
ts 2 get --at "$then" docs/large | cmp - "$work/kept/large" || fail "a large file is not as it was"
[ "$(ts 3 ls --at "$then" docs | tr '\n' ' ')" = "inside large link middle old/ small " ] ||
    fail "the names are not those of then: $(ts 3 ls --at "$then" docs)"
ts 1 backup --at "$then" "$work/then.tar" docs || fail "no backup of then"
mkdir "$work/out" && tar -xf "$work/then.tar" -C "$work/out"
diff -r --no-dereference "$work/kept" "$work/out" || fail "the backup of then is another tree"
[ "$(ts 1 get --at "$later" docs/new/deep)" = deep ] || fail "a renamed directory is not there"
[ "$(ts 1 history docs/small | grep -c bytes)" = 2 ] || fail "docs/small has other versions: $(ts 1 history docs/small)"
[ "$(ts 1 history docs/inside/ | grep -c 12000000)" = 2 ] || fail "docs/inside has other versions: $(ts 1 history docs/inside)"
[ "$(ts 1 --json history docs/small | grep -o '"kind": "file"' | wc -l)" = 2 ] ||
    fail "as JSON, docs/small has other versions: $(ts 1 --json history docs/small)"
[[ "$(ts 1 --json config)" == '{"history": "on", "copies": 3, "quotas": []'* ]] || fail "the settings as JSON: $(ts 1 --json config)"
ts 1 get --at 1999-01-01T00.00 docs/small && fail "a snapshot is read that is not kept"

# In a mount each snapshot is a directory.
at=$top/.toystore/at
grep -qx "$then" <<<"$(ls "$at")" || fail "$then is not listed"
diff -r --no-dereference "$work/kept" "$at/$then/docs" || fail "the mount shows another tree"
[ "$(cat "$at/$later/docs/new/deep")" = deep ] || fail "the later snapshot lacks the renamed directory"
for change in "touch $at/$then/x" "rm $at/$then/docs/small" "truncate -s 0 $at/$then/docs/large" \
    "mkdir $at/$then/d" "chmod 700 $at/$then/docs"; do
    LC_ALL=C $change 2>&1 | grep -q "Read-only file system" || fail "a snapshot was changed: $change"
done
mkdir "$top/back"
cp -a "$at/$then/docs" "$top/back/" || fail "nothing can be copied out of a snapshot"
diff -r --no-dereference "$work/kept" "$top/back/docs" || fail "the copy is another tree"
mv "$top/back/docs/small" "$at/$then/docs/" 2>/dev/null && fail "a file was moved into a snapshot"
[ -e "$top/back/docs/small" ] || fail "a file that could not be moved is gone"
ls "$at/1999-01-01T00.00" 2>/dev/null && fail "a snapshot is shown that is not kept"

# It comes back as it was last.
ts 1 undelete docs || fail "docs does not come back"
wait_for 10 test -e "$top/docs/new/deep" || fail "not with all that was in it"
[ "$(cat "$top/docs/small")" = two ] || fail "docs/small came back as $(cat "$top/docs/small")"
ts 1 undelete docs && fail "what is there is made again"

ts 1 config retention 1m:30m || die "no schedule" # each snapshot is read below

# A snapshot in the middle of a deletion has a part of it.
mkdir "$top/docs/many" && touch "$top/docs/many/"{1..40}
next_snapshot >/dev/null
rm "$top/docs/many/"{1..30}
next_snapshot >/dev/null
rm -r "$top/docs/many"
next_snapshot >/dev/null
counts=$(for then in $(ts 1 history | awk '{ print $1 }'); do
    ts 1 ls --at "$then" docs/many 2>/dev/null | wc -l
done | xargs)
[[ " $counts" =~ " 40 10 0"$ ]] || die "no snapshot has ten of docs/many after one with all: $counts"
ts 1 undelete docs/many 2>"$work/said" || fail "docs/many does not come back"
grep -q "may have newer versions" "$work/said" || fail "undelete does not say that it went back: $(cat "$work/said")"
grep -q -e --at "$work/said" && fail "undelete doubts a whole tree: $(cat "$work/said")"
count() { ls "$top/docs/many" 2>/dev/null | wc -l; }
has() { [ "$(count)" = "$1" ]; }
wait_for 10 has 40 || fail "of docs/many came back: $(ls -m "$top/docs/many")"
rm -r "$top/docs/many"
for then in $(ts 1 history | awk '{ print $1 }'); do
    [ "$(ts 1 ls --at "$then" docs/many 2>/dev/null | wc -l)" != 10 ] || break
done
ts 1 undelete --at "$then" docs/many || fail "docs/many does not come back as it was at $then"
wait_for 10 has 10 || fail "docs/many is not as it was at $then"
ts 1 undelete --at "$then" docs/never && fail "what never was comes back"

# After a long gap, a pause or an addition, the missing names may have been deleted on purpose. undelete then
# restores the newest snapshot, and names the fuller one.
gap() { next_snapshot 7; }
pause() { next_snapshot && next_snapshot; }
addition() { mv "$top/docs/addition/4" "$top/docs/addition/0" && next_snapshot; }
for event in gap pause addition; do
    mkdir "$top/docs/$event" && touch "$top/docs/$event/"{1..4}
    whole=$(next_snapshot)
    rm "$top/docs/$event/"{1..3}
    $event >/dev/null
    rm -r "$top/docs/$event"
    ts 1 undelete "docs/$event" 2>"$work/said" || fail "docs/$event does not come back"
    [ "$(ts 1 ls "docs/$event" | wc -l)" = 1 ] || fail "docs/$event is not from the newest snapshot: $(cat "$work/said")"
    grep -q -e "--at $whole\$" "$work/said" || fail "undelete does not name the snapshot $whole: $(cat "$work/said")"
done

# If the deletion began before the previous snapshot, undelete also names the snapshot before that beginning.
mkdir "$top/docs/steps" && touch "$top/docs/steps/"{1..4}
whole=$(next_snapshot)
rm "$top/docs/steps/1"
part=$(next_snapshot)
mv "$top/docs/steps/2" "$top/docs/steps/0"
next_snapshot >/dev/null
rm -r "$top/docs/steps"
ts 1 undelete docs/steps 2>"$work/said" || fail "docs/steps does not come back"
grep -q -e "--at $whole or --at $part\$" "$work/said" || fail "undelete does not name $whole and $part: $(cat "$work/said")"

# What nobody should have seen is taken out of all of it.
echo "a secret" >"$top/docs/key"
cp "$top/docs/large" "$top/docs/film"
then=$(next_snapshot)
rm "$top/docs/key" "$top/docs/film"
ts 1 get --at "$then" docs/key >"$work/key" || fail "docs/key is not there"
for name in key film; do
    ts 1 history --forget "docs/$name" || fail "$name is not forgotten"
done
forgets() { ! ts 2 get --at "$then" "docs/$1" >"$work/key"; }
for name in key film; do
    wait_for 30 forgets $name || fail "$name is still to be seen"
done
ts 1 history --forget docs/key && fail "it is forgotten twice"
ts 1 get --at "$then" docs/large | cmp - "$top/docs/large" || fail "another file was forgotten"

# A snapshot in the middle of a directory's rename has it at one of both names.
mkdir -p "$top/moves/here"
echo inside >"$top/moves/here/file"
began=$(next_snapshot)
python3 -c 'import os, sys
os.chdir(sys.argv[1])
while not os.path.exists(sys.argv[2] + "/enough"):
    os.rename("here", "there")
    os.rename("there", "here")
    open(sys.argv[2] + "/renaming", "w").close()' "$top/moves" "$work" &
pid_of[renamer]=$!
wait_for 30 test -e "$work/renaming" || fail "the renames do not begin"
for i in 1 2 3 4; do next_snapshot >/dev/null; done
touch "$work/enough"
wait "${pid_of[renamer]}" || fail "the directory cannot be renamed"
ended=$(next_snapshot)
snapshots=$(ts 1 history | awk -v from="$began" -v to="$ended" '$1 > from && $1 < to { print $1 }')
[ -n "$snapshots" ] || fail "no snapshot between $began and $ended"
for at in $snapshots; do
    name=$(ts 1 ls --at "$at" moves)
    [ "$name" = here/ ] || [ "$name" = there/ ] || fail "at $at there is: $name"
    [ "$(ts 2 get --at "$at" "moves/${name}file")" = inside ] || fail "at $at $name is not whole"
    [ "$(cat "$top/.toystore/at/$at/moves/"*/file)" = inside ] || fail "at $at the mount shows another"
done

# A snapshot with a name stays.
ts 1 snapshot release-1 || fail "no snapshot"
ts 1 config history off && fail "history is turned off although a named snapshot exists"
echo three >"$top/docs/small"
[ "$(ts 1 get --at release-1 docs/small)" = two ] || fail "the snapshot shows something else"
ts 1 snapshot --release release-1 || fail "the snapshot cannot be given up"
