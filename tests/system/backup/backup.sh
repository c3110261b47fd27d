#!/usr/bin/env bash
# A tree goes into a tar file and comes back, in another cluster, with all that it had: modes, owners, times,
# names of one file, links, attributes, access lists, holes, names that are no text; while files are written
# beside it. GNU tar reads the file, and what it writes comes back as well.
. "$(dirname "$0")/../lib.sh"

start_cluster 3
start_mount a --seed "$(host 1)" --host 127.0.0.21 -o acl
tree=$work/a/tree
mkdir -p "$tree/deep/er" "$tree/empty"
echo small >"$tree/small"
head -c 3000000 /dev/urandom >"$tree/deep/large"
: >"$tree/nothing"
ln "$tree/small" "$tree/deep/second name"
ln -s ../small "$tree/deep/er/link"
mkfifo -m 600 "$tree/pipe"
printf x >"$tree/$(printf 'no\377text')"
chmod 4711 "$tree/small" && chown 12:34 "$tree/deep/large" && chmod 1777 "$tree/empty"
truncate -s 50M "$tree/holes" && echo data >>"$tree/holes"
for offset in 7 300 1000 2000000; do # ranges of data that are no multiples of a tar block
    echo odd | dd of="$tree/holes" bs=1 seek=$offset conv=notrunc status=none
done
for name in note "x y" a=b a%3Db "$(printf '\377')"; do
    setfattr -n "user.$name" -v "of it" "$tree/deep/large" || fail "no attribute $name"
done
setfacl -m u:1234:rw "$tree/deep/large" && setfacl -d -m g:99:rwx "$tree/empty" || fail "no access list"
touch -d "2001-02-03 04:05:06.123456789" "$tree/deep/large" "$tree/deep/er" "$tree/empty" "$tree/deep"
listing() { # DIR: the top itself is in no backup
    (cd "$1" && find . -mindepth 1 -printf '%P|%y|%m|%U:%G|%n|%s|%T@|%l\n' | sed 's/^\(.*|d|.*|.*|\)[0-9]*|[0-9]*|/\1/' | LC_ALL=C sort
        find . -type f -exec md5sum {} + | LC_ALL=C sort
        getfattr -d -m - deep/large empty small)
}
listing "$tree" >"$work/before"

(while [ ! -e "$work/enough" ]; do date >"$work/a/busy" && rm "$work/a/busy"; done) &
pid_of[busy]=$!
ts 1 backup "$work/all.tar" tree || fail "backup: status $?"
ts 2 backup - tree | cmp -s - "$work/all.tar" || fail "standard output gets something else"
touch "$work/enough"
wait "${pid_of[busy]}"
unset "pid_of[busy]"
[ "$(stat -c %s "$work/all.tar")" -lt 5000000 ] || fail "holes are written"
mkdir "$work/out"
tar -C "$work/out" --xattrs "--xattrs-include=*" --acls -xpf "$work/all.tar" >"$work/said" 2>&1 || fail "tar does not read it"
[ -s "$work/said" ] && fail "tar says: $(head -n 3 "$work/said")"
listing "$work/out" | diff "$work/before" - >"$work/differs" || fail "tar finds: $(head -n 5 "$work/differs")"

tar -C "$tree" --xattrs --acls -Scf "$work/gnu.tar" . || fail "tar writes nothing"

# Into another cluster, below a directory; and once more over itself.
start_node 5 --seed "$(host 5)" --cluster other
wait_for 20 settled 5 1 || die "the other cluster does not come up"
ts 5 put back/mine "stays" && ts 5 put back/small "goes"
start_mount b --seed "$(host 5)" --host 127.0.0.22 --cluster other -o acl
for file in all all gnu; do
    ts 5 restore "$work/$file.tar" back || fail "restore of $file.tar: status $?"
    [ "$(cat "$work/b/back/mine")" = stays ] || fail "what was there beside is gone"
    mv "$work/b/back/mine" "$work/b/mine"
    listing "$work/b/back" | diff "$work/before" - >"$work/differs" ||
        fail "$file.tar differs: $(head -n 5 "$work/differs")"
    mv "$work/b/mine" "$work/b/back/mine"
done

# As toystore wrote attributes once, and libarchive does: twice.
python3 - "$work/twice.tar" <<'END'
import sys, tarfile
entry = tarfile.TarInfo("file")
entry.pax_headers = {"SCHILY.xattr.user.x%20y": "v", "LIBARCHIVE.xattr.user.x%20y": "dg"}
with tarfile.open(sys.argv[1], "w", format=tarfile.PAX_FORMAT) as tar:
    tar.addfile(entry)
END
ts 5 restore "$work/twice.tar" new/and/deep || fail "restore into a new directory: status $?"
[ "$(getfattr "$work/b/new/and/deep/file" --absolute-names | grep user)" = "user.x y" ] || fail "not one attribute"

# The node goes away in the middle: the same command at another one does the rest.
mkfifo "$work/slow"
ts 3 restore - again <"$work/slow" 2>"$work/said" &
restoring=$!
exec 7>"$work/slow"
head -c 1000000 "$work/all.tar" >&7
wait_for 20 ts 1 ls again || fail "nothing is restored"
kill_node 3
tail -c +1000001 "$work/all.tar" >&7 2>/dev/null
exec 7>&-
wait "$restoring"
status=$?
[ "$status" = 4 ] && grep -q "again restores all" "$work/said" || fail "without its node: status $status, $(cat "$work/said")"
ts 1 restore "$work/all.tar" again || fail "restore at another node: status $?"
listing "$work/a/again" | diff "$work/before" - >"$work/differs" || fail "then it differs: $(head -n 5 "$work/differs")"

start_node 3 # without it, each backup would wait seconds for its snapshot
wait_for 30 ts 1 status || die "node 3 does not come back"

# What cannot be done is said, names what is wrong, and leaves an older backup alone.
refused() { # WORDS COMMAND...
    local words=$1 status
    shift
    ts 1 "$@" >/dev/null 2>"$work/said"
    status=$?
    [ "$status" = 1 ] && grep -q "$words" "$work/said" || fail "$*: status $status, and says: $(cat "$work/said")"
}
mkdir "$work/disk" && mount -t tmpfs -o size=1m tmpfs "$work/disk" || die "no tmpfs"
echo old >"$work/disk/old.tar"
refused "disk/old.tar: No space left on device" backup "$work/disk/old.tar" tree
refused "trea: No such file" backup "$work/disk/old.tar" trea
[ "$(cat "$work"/disk/*)" = old ] || fail "an old backup is gone, or a part of a new one is there"
refused before restore "$work/before" none
refused missing.tar restore "$work/missing.tar" none
head -c 2000000 "$work/all.tar" >"$work/half.tar"
refused half.tar restore "$work/half.tar" half
ts 1 ls none 2>/dev/null && fail "a directory is made for what is no archive"
true
