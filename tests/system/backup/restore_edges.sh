#!/usr/bin/env bash
# What restore does where GNU tar is no model: it stays inside its target, removes nothing before
# the replacement is complete, and takes single paths from a chain of backups.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
start_cluster 1
start_mount m --seed "$(host 1)" --host 127.0.0.21 -o acl
m=$work/m
cd "$work" || die "no scratch directory"

exits() { # STATUS WORDS COMMAND...
    local expected=$1 words=$2 status
    shift 2
    ts 1 "$@" 2>said
    status=$?
    [ "$status" = "$expected" ] || fail "$*: status $status: $(cat said)"
    [ -z "$words" ] || grep -q -e "$words" said || fail "$*: says: $(cat said)"
}
is() { [ "$2" = "$3" ] || fail "$1: '$2' instead of '$3'"; }
# archive FILE MEMBER...: NAME is a file, NAME->TARGET a symbolic link, NAME=>TARGET a hard link and
# NAME:PATH a deletion list.
archive() {
    python3 - "$@" <<'END'
import io, re, sys, tarfile
with tarfile.open(sys.argv[1], "w") as tar:
    for word in sys.argv[2:]:
        name, kind, rest = re.fullmatch("(.*?)(?:(->|=>|:)(.*))?", word).groups()
        member, data = tarfile.TarInfo(name), (rest + "\0" if kind == ":" else "new").encode()
        if kind in ("->", "=>"):
            member.type, member.linkname = tarfile.SYMTYPE if kind == "->" else tarfile.LNKTYPE, rest
        else:
            member.size = len(data)
        tar.addfile(member, io.BytesIO(data))
END
}

# Nothing outside the target changes.
mkdir -p "$m/in" "$m/out" && echo old >"$m/out/f"
ln -s ../out "$m/in/up" && ln -s /out "$m/in/absolute"
for members in ../out/f up/f absolute/f "new->../out new/f" "link=>../out/f" "link=>up/f" .toystore/gone:../out/f; do
    # shellcheck disable=SC2086 # several members
    archive x.tar $members
    exits 1 "" restore x.tar in
done
archive x.tar .toystore/gone:up/f /out/f
exits 0 "" restore x.tar in
is "outside the target" "$(ls "$m/out") $(cat "$m/out/f") $(stat -c %h "$m/out/f")" "f old 1"
is "an absolute name" "$(cat "$m/in/out/f")" new

# Entries below a link or a file; a file that is listed twice.
mkdir -p "$m/below/real" && ln -s real "$m/below/link" && echo old >"$m/below/file"
archive x.tar link/a twice "twice=>twice"
exits 0 "" restore x.tar below
is "below a link, and twice" "$(cat "$m/below/real/a" "$m/below/twice")" newnew
archive x.tar file/a "file=>missing"
exits 1 "file/a" restore x.tar below
is "a file in the way" "$(cat "$m/below/file")" old

# A truncated increment neither replaces nor deletes.
mkdir -p "$m/src/dir" set && head -c 300000 /dev/urandom >"$m/src/dir/large" && echo one >"$m/src/dir/1"
exits 0 "" backup set/1.tar src --index set/index
exits 0 "" restore set copy
mv "$m/src/dir" "$m/src/renamed"
exits 0 "" backup set/2.tar src/ --index set/index
head -c 200000 set/2.tar >cut.tar
exits 1 "were kept" restore cut.tar copy
cmp "$m/src/renamed/large" "$m/copy/dir/large" || fail "a truncated increment has deleted a file"
head -c 200000 set/1.tar >cut.tar
exits 1 cut.tar restore cut.tar copy
cmp "$m/src/renamed/large" "$m/copy/dir/large" || fail "a truncated archive has replaced a file"
gzip <set/1.tar | head -c -4 >cut.tgz
exits 1 cut.tgz restore cut.tgz copy
is "after failures" "$(find "$m/copy" -name '.toystore*')" ""

# One path from a chain: added to, then deleted, and hard linked to a file outside of it.
mkdir -p "$m/home/bob/photos" week && echo 1 >"$m/home/bob/photos/1" && echo 0 >"$m/home/bob/photos/0"
chown -R 1000:1000 "$m/home/bob" && chmod 700 "$m/home/bob"
exits 0 "" backup week/1.tar home --index week/index
for name in a b c d; do echo "$name" >"$m/home/$name" && ln "$m/home/$name" "$m/home/bob/photos/"; done
rm "$m/home/bob/photos/0"
exits 0 "" backup week/2.tar home --index week/index
exits 0 "" backup bob.tar home/bob
rm -r "$m/home/bob" "$m/home/a" && echo changed >"$m/home/b"
exits 0 "" backup week/3.tar home --index week/index
exits 0 "before week/3.tar" restore week home --only ./bob/photos/
is "the path" "$(cat "$m"/home/bob/photos/* | xargs)" "1 a b c d"
is "beside the path" "$(cd "$m/home" && echo * && cat b)" $'b bob c d\nchanged'
is "the directory above the path" "$(stat -c '%a %u' "$m/home/bob")" "700 1000"
exits 1 "none of the archives" restore week nowhere --only bob/photo
exits 2 "\.\." restore week nowhere --only ../bob
exits 1 pipe restore - nowhere --only bob </dev/null
[ ! -e "$m/nowhere" ] || fail "a target was created for nothing"

# The top directory keeps its protection, but a store in use does not get it.
exits 0 "" restore bob.tar again
exits 0 "" restore bob.tar
is "the top directories" "$(stat -c '%a %u' "$m/again" "$m" | xargs)" "700 1000 755 0"

# Times before 1970, long attribute names, very deep paths, and files named like deletion lists.
mkdir -p "$m/odd/.toystore" && echo keep >"$m/odd/keep"
printf 'keep\0' | tee "$m/odd/.toystore/gone" >"$m/odd/.toystore/moved"
touch -d '1969-07-20 20:17:40.25 UTC' "$m/odd/moon" && touch -d '1969-12-31 23:59:59.75 UTC' "$m/odd/eve"
long=$(printf 'n%.0s' {1..240})
setfattr -n "user.$long" -v kept "$m/odd/keep"
deep() { (cd "$1" && shift && for _ in {1..20}; do mkdir -p "$long" && cd "$long" || exit; done && "$@"); }
deep "$m/odd" touch bottom
exits 0 "" backup odd.tar odd
exits 0 "" restore odd.tar even
facts() { (cd "$1" && stat -c '%n %y' moon eve && getfattr -d keep && cat keep && md5sum .toystore/*); }
is "odd files" "$(facts "$m/even")" "$(facts "$m/odd")"
deep "$m/even" test -e bottom || fail "a very deep file is missing"

# An attribute from another system is skipped with a warning, as in GNU tar. A malformed header fails.
with_records() {
    python3 -c 'import sys, tarfile
member = tarfile.TarInfo("f")
member.pax_headers = dict([sys.argv[1:]])
with tarfile.open("x.tar", "w") as tar: tar.addfile(member)' "$@"
}
with_records SCHILY.xattr.com.apple.provenance x
exits 0 com.apple.provenance restore x.tar foreign
with_records mtime yesterday
exits 1 "" restore x.tar foreign
with_records SCHILY.acl.access "user::rw-,user:nobody-here:r--,group::---,mask::r--,other::---"
exits 1 "does not know" restore x.tar foreign
getfacl -p "$m/foreign/f" | grep -qx 'group::---' || fail "the group has gained the rights of the mask"
