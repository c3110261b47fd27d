#!/usr/bin/env bash
# backup reads one point in time by default, and undelete neither overwrites nor exposes anything.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
start_cluster 3
start_mount m --seed "$(host 1)" --host 127.0.0.21 -o acl
cd "$work" || die "no scratch directory"
mkfifo pipe
# begin ARGUMENT...: a backup that is blocked after its first byte. end: lets it finish into x.tar.
begin() {
    ts 1 backup "$@" >pipe 2>said &
    backup=$!
    exec 7<pipe
    dd bs=1 count=1 status=none <&7 >x.tar
}
end() {
    cat <&7 >>x.tar
    exec 7<&-
    wait "$backup"
}

mkdir -p m/t/d out
for name in a b d/c; do head -c 20000000 /dev/urandom >"m/t/$name"; done
cp -a m/t before
begin - t
ts 1 put t/a changed && ts 1 rm t/b && mv m/t/d m/t/e && echo new >m/t/new
end || fail "backup: status $?: $(cat said)"
[ ! -s said ] || fail "backup says: $(cat said)"
tar -xf x.tar -C out && diff -r before out || fail "the backup is not the tree as it was when it began"

# A snapshot that is released under its reader gives its own data or an error.
ts 1 snapshot released >/dev/null || die "no snapshot"
names=$(ts 1 --json history | python3 -c 'import json, sys; print(*(n for s in json.load(sys.stdin) for n in s["names"]))')
[ "$names" = released ] || fail "backup has left a named snapshot: $names"
rm -r before out && cp -a m/t before && mkdir out
begin - t --at released
rm -r m/t && ts 1 snapshot --release released >/dev/null
if end; then
    tar -xf x.tar -C out && diff -r before out || fail "a released snapshot gives other data"
else
    grep -q snapshot said || fail "a released snapshot is reported as: $(cat said)"
fi

mkdir -p m/home/alice/docs && echo private >m/home/alice/docs/diary && echo old >m/home/note
chown -R 1000:1000 m/home/alice && chmod 700 m/home/alice && setfacl -m u:1001:x m/home/alice
protection() { getfacl -n m/home/alice m/home/alice/docs m/home/alice/docs/diary; }
protection >protection.before
ts 1 snapshot kept >/dev/null || die "no snapshot"
echo new >m/home/note && rm -r m/home/alice && chmod 711 m/home
for path in home/note home//note home/./note "$work/m/home/note" home/ ""; do
    ts 1 undelete "$path" 2>/dev/null && fail "undelete '$path' succeeds on what exists"
done
[ "$(cat m/home/note)" = new ] || fail "undelete has overwritten a file"
ln -s . m/home/alice
ts 1 undelete home/alice/docs/diary 2>/dev/null && fail "undelete follows a link that has replaced a directory"
rm m/home/alice
ts 1 undelete home/alice/docs/diary || fail "undelete: status $?"
[ "$(cat m/home/alice/docs/diary)" = private ] || fail "the file is not back"
protection | diff protection.before - || fail "the directories above the file have lost their protection"
[ "$(stat -c %a m/home)" = 711 ] || fail "undelete has changed a directory that exists"
ts 1 undelete --at kept home/never 2>said
[ "$?" = 1 ] && grep -q "not found" said || fail "for a path that never existed, undelete says: $(cat said)"
