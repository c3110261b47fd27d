#!/usr/bin/env bash
# toystore quota: two mounts fill a directory at once, with deletions and renames between; df below it shows
# its room; a mount and the node that counts are killed in the middle.
. "$(dirname "$0")/../lib.sh"
start_node 1 --http 8080
wait_for 20 settled 1 1 || die "node 1 does not come up"
start_node 2
start_node 3
for i in 1 2 3; do wait_for 30 settled "$i" 3 || die "node $i is not in the layout"; done
start_mount a --seed "$(host 1)" --host "$(host 8)"
start_mount b --seed "$(host 1)" --host "$(host 9)"
a=$work/a b=$work/b
mkdir "$a/photos" "$a/photos/deep"
MIB=1048576
limit=$((40 * MIB))

used() { ts 1 du photos | awk 'NR == 2 { print $1 }'; }
ts 1 quota photos/ 40M || die "no quota can be set"
[ "$(ts 2 --json quota photos | json_number bytes)" = "$limit" ] || fail "another limit: $(ts 2 quota)"
ts 3 quota | grep -q photos || fail "quota does not list it: $(ts 3 quota)"
ts 3 config | grep -qx "quotas photos $limit" || fail "config does not list it: $(ts 3 config)"
heeded() { [ "$(df -B1 --output=size "$1/photos/deep" | awk 'END { print $1 }')" = "$limit" ]; }
for mount in "$a" "$b"; do
    touch "$mount/photos/here"
    wait_for 20 heeded "$mount" || fail "df below it shows another size: $(df "$mount/photos")"
done
[ "$(df -B1 --output=size "$a" | awk 'END { print $1 }')" != "$limit" ] || fail "df above it shows the quota"

# Each write that is refused was refused with reason: what is deleted meanwhile is told within two seconds.
fill() { # MOUNT PREFIX: until the quota is full
    local i=0
    while head -c $MIB /dev/zero 2>/dev/null | tr '\0' "$2" 2>>"$work/$2.errors" >"$1/photos/$2$i"; do
        [ $((i % 5)) != 3 ] || mv "$1/photos/$2$i" "$1/photos/deep/$2$i"
        [ $((i % 7)) != 6 ] || rm "$1/photos/$2$((i - 1))"
        i=$((i + 1))
        [ "$i" -lt 200 ] || break
    done
    rm -f "$1/photos/$2$i"
    echo "$i" >"$work/$2.count"
}
fill "$a" a &
one=$!
fill "$b" b &
wait $one $!
full=$(used)
grep -q "Disk quota exceeded" "$work/a.errors" "$work/b.errors" || fail "nobody was told EDQUOT: $(cat "$work"/?.errors)"
[ "$full" -gt $((limit - 6 * MIB)) ] || fail "refused at $full of $limit bytes"
[ "$full" -lt $((4 * limit)) ] || fail "written on to $full of $limit bytes"

again_full() { # until somebody is refused
    local i
    for i in $(seq 100); do
        { head -c $MIB /dev/zero >"$1/photos/again$i"; } 2>/dev/null || return 0
    done
    return 1
}
again_full "$a" || fail "the quota is full, and nobody is refused"
mkdir "$a/photos/new" 2>/dev/null && fail "a directory is made in a full one"
cp "$a/photos/here" "$a/outside"
mv "$a/outside" "$a/photos/in" 2>/dev/null && fail "a file is moved into a full directory"
mv "$a/photos/here" "$a/photos/there" || fail "a rename within a full directory fails"
old=$(find "$a/photos" -type f -size +1k | head -n 1)
echo over | dd of="$old" conv=notrunc status=none || fail "overwriting fails"
# Far beyond the limit a file is replaced by one of its size; where nothing fits the old one stays.
mkdir "$a/over"
head -c $((4 * MIB)) /dev/urandom >"$work/four"
for name in 1 2; do head -c $((4 * MIB)) /dev/zero >"$a/over/$name"; done
echo small >"$a/over/small"
ts 1 quota over 1M || fail "no second quota"
refuses() { ! touch "$1/$EPOCHREALTIME"; }
wait_for 20 refuses "$a/over" || fail "a quota that is exceeded already refuses nothing"
cp "$work/four" "$a/over/1" && cmp "$work/four" "$b/over/1" || fail "a file cannot be overwritten"
echo tiny >"$a/over/small" || fail "a small file cannot be overwritten"
cp "$work/four" "$a/over/small" 2>/dev/null && fail "a file grows in a full directory"
[ "$(cat "$a/over/small" "$b/over/small")" = $'tiny\ntiny' ] || fail "a refused write has emptied a file"
mv "$a/over" "$a/renamed" && mkdir "$a/over"
ts 1 quota renamed | grep -q ' renamed$' || fail "a renamed directory: $(ts 1 quota renamed)"
rm -r "$a/renamed"
ts 1 quota over none || fail "the quota of a directory that is gone does not end"

mkdir "$a/few"
ts 1 quota few 1G 10 || fail "no quota of files"
has_ten() { [ "$(df --output=itotal "$a/few" | awk 'END { print $1 }')" = 10 ]; }
wait_for 20 has_ten || fail "df -i does not show the quota: $(df -i "$a/few")"
touch "$a/few/"{1..50} 2>/dev/null
made=$(ls "$a/few" | wc -l)
[ "$made" -ge 10 ] && [ "$made" -lt 50 ] || fail "$made files, where 10 may be"
ts 1 quota few none || fail "the quota of files does not end"

# The quota may have refused the last write just below its limit. `put` is counted, but never refused.
ts 1 put photos/beyond <"$work/four" || fail "put is refused"
http_refuses() { [ "$(curl -s -o "$work/said" -w '%{http_code}' -T "$work/a.count" "http://127.0.0.1:8080/photos/$EPOCHREALTIME")" = 507 ]; }
wait_for 20 http_refuses || fail "HTTP does not refuse with 507: $(cat "$work/said")"

# Who deletes may write at once; a mount and the node that counts die in the middle.
rm -r "$a/photos"/*
head -c $MIB /dev/zero >"$a/photos/after" || fail "deleted, and still refused"
head -c $((5 * MIB)) /dev/urandom >"$b/photos/last"
kill -9 "${pid_of[b]}"
unset 'pid_of[b]'
kill_node 2
for i in $(seq 20); do
    head -c $MIB /dev/zero >"$a/photos/x$i" || fail "refused at $(used) of $limit bytes, after a crash"
done
again_full "$a" || fail "after a crash the quota holds no more"
start_node 2

expect() { # STATUS WORDS ARGUMENTS...
    local status=$1 words=$2 said got
    shift 2
    said=$(ts 1 "$@" 2>&1 >/dev/null)
    got=$?
    [ "$got" = "$status" ] && [[ $said == *"$words"* ]] || fail "$*: status $got, \"$said\""
}
expect 2 "such as 500M" quota photos many
expect 2 "at least 1 byte" quota photos 0
expect 2 "less than 16E" quota photos 99999999999999999999G
expect 2 "invalid number of files" quota photos 50G few
expect 2 "usage: toystore quota" quota photos 50G 5 6
expect 1 "not a directory" quota photos/after 50G
expect 1 "no such file or directory" quota nowhere 50G
expect 1 "has no quota" quota nowhere none
expect 1 "few: this directory has no quota" quota few

ts 1 quota photos none || fail "the quota does not end"
ts 1 quota 2>&1 | grep -q "no quota" || fail "it is listed still: $(ts 1 quota)"
unlimited() { head -c $MIB /dev/zero >"$a/photos/free"; }
wait_for 20 unlimited || fail "the quota has ended, and writes are refused"
