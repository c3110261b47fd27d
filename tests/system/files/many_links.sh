#!/usr/bin/env bash
# many_links.sh: a file has thousands of names, made by cp -al through two mounts at once. One of them is
# killed in the middle of a copy: each name that is there leads to the file, until the last has gone.
# MANY_LINKS=10000 shows what a name costs where there are so many.
. "$(dirname "$0")/../lib.sh"
start_cluster 3
start_mount a --seed "$(host 2)"
start_mount b --seed "$(host 3)"

# names MOUNT COUNT
names() {
    local got
    got=$(stat -c %h "$work/$1/first/1")
    [ "$got" = "$2" ] || fail "the file has $got names in $1, not $2"
}

if [ -n "${MANY_LINKS:-}" ]; then
    python3 "$(dirname "$0")/many_links.py" "$work/a/measured" "$MANY_LINKS"
    exit
fi

head -c 100000 /dev/urandom >"$work/bytes"
mkdir "$work/a/first"
cp "$work/bytes" "$work/a/first/1"
for ((i = 2; i <= 300; i++)); do
    ln "$work/a/first/1" "$work/a/first/$i" || die "name $i: status $?"
done

for ((i = 1; i <= 2; i++)); do
    cp -al "$work/a/first" "$work/a/a$i" &
    copies[0]=$!
    cp -al "$work/b/first" "$work/b/b$i" &
    copies[1]=$!
    wait "${copies[0]}" || fail "cp -al $i through a: status $?"
    wait "${copies[1]}" || fail "cp -al $i through b: status $?"
done
names a 1500
names b 1500
rm -r "$work/b/a1" || fail "rm -r through b: status $?"
names b 1200
names a 1200

ts 1 snapshot linked >/dev/null || fail "snapshot: status $?" # the final check must free what it keeps
cp -al "$work/a/first" "$work/a/cut" 2>/dev/null &
copy=$!
some() { [ "$(ls "$work/b/cut" | wc -l)" -gt 50 ]; }
wait_for 30 some || fail "cp -al does not begin"
kill -9 "${pid_of[a]}"
unset "pid_of[a]"
wait "$copy" && fail "the copy was not cut short"
there=$(ls "$work/b/cut" | wc -l)
[ "$there" -lt 300 ] || fail "the copy was whole before the mount was killed"
rm -r "$work/b/first" "$work/b/a2" "$work/b/b1" "$work/b/b2" || fail "rm -r of what was whole: status $?"
for name in "$work"/b/cut/*; do
    cmp "$name" "$work/bytes" || fail "$name is not the file"
done
for name in "$work"/b/cut/*; do
    last=$name
    [ "$((--there))" = 0 ] || rm "$name" || fail "rm $name: status $?"
done
cmp "$last" "$work/bytes" || fail "the last name is not the file"
rm -r "$work/b/cut" || fail "rm -r of what was cut short: status $?"
[ -z "$(ls "$work/b")" ] || fail "something is left: $(ls "$work/b")"
true
