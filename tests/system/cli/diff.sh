#!/usr/bin/env bash
# toystore diff: each kind of change, and errors instead of guesses where a side cannot be read.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/system/cli/expect.sh
. "$(dirname "$0")/expect.sh"
cd "$work" || exit
start_cluster 1
start_mount m --seed "$(host 1)" --rpc-port 3101
node=(--node "$(host 1)")
"$SHORT_MINUTES" "$(host 1)" 2 || die "snapshots cannot be turned on"
ts 1 config retention 1m:1h >/dev/null || die "no retention" # automatic snapshots last for 120 s
has_snapshots() { ts 1 history | grep -q '\..*\.'; }
wait_for 60 has_snapshots || die "no snapshot appears"

take() { ts 1 snapshot "$1" || die "no snapshot $1"; }
lists() { # STATUS ARGUMENT...: standard input has the expected lines
    ts 1 diff "${@:2}" >out 2>err </dev/null
    local status=$?
    [ "$status" = "$1" ] || fail "diff ${*:2}: status $status: $(cat err)"
    diff -u - out || fail "diff ${*:2} prints other lines"
}
has_said() { grep -qF -- "$1" err || fail "\"$1\" is not in: $(cat err)"; }
keeping_mtime() { touch -r "$1" stamp && "${@:2}" && touch -r stamp "$1"; } # FILE COMMAND...
overwrite() { printf X | dd of="$1" bs=1 seek="$2" conv=notrunc status=none; }
replace() { cp "$1" "$2.new" && mv "$2.new" "$2"; }

# ---- each kind of change ----
mkdir -p m/d/{dir/sub,gone,again,private} m/left
for name in same small mode owner time xattr atime removed moved over under linked kind swap{1,2} \
    replaced rewritten dir/{kept,edited,sub/deep} gone/f again/f ../left/f; do
    echo "$name" >"m/d/$name"
done
head -c 200000 /dev/urandom | tee m/d/large >m/d/large_mode
ln m/d/linked m/d/linked2 && ln m/d/linked m/d/linked3 && ln m/d/linked m/d/linked4
ln -s one m/d/symlink && touch -h -d @1 m/d/symlink
ln -s d m/shortcut
first=$(take first)
lists 0 first </dev/null
prints "[]" "${node[@]}" diff first --json

for name in small linked dir/edited; do keeping_mtime "m/d/$name" overwrite "m/d/$name" 0; done
keeping_mtime m/d/large dd if=/dev/zero of=m/d/large bs=64 seek=2000 count=1 conv=notrunc status=none
echo REPLACED >other && keeping_mtime m/d/replaced replace other m/d/replaced
keeping_mtime m/d/rewritten replace m/d/rewritten m/d/rewritten
ln -sf two m/d/symlink && touch -h -d @1 m/d/symlink
chmod 600 m/d/mode m/d/large_mode && chmod 700 m/d/private
chown 1:1 m/d/owner
touch -m -d @5 m/d/time && touch -a -d @5 m/d/atime
python3 -c 'import os; os.setxattr("m/d/xattr", "user.a", b"1")'
rm -r m/d/{removed,gone,again,kind,linked3} m/left
mkdir m/d/{again,kind} m/right && touch m/right/f
mv m/d/dir m/d/folder && mv m/d/moved m/d/folder/sub/ && mv m/d/over m/d/under
mv m/d/swap{1,0} && mv m/d/swap{2,1} && mv m/d/swap{0,2}
mv m/d/linked2 m/d/linked5 && ln m/d/same m/d/a_link
second=$(take second)
cat >expected <<'LINES'
added    d/a_link
removed  d/again/f
renamed  d/dir/ -> d/folder/
changed  d/folder/edited (contents)
renamed  d/moved -> d/folder/sub/moved
removed  d/gone/
removed  d/gone/f
removed  d/kind
added    d/kind/
changed  d/large (contents)
changed  d/large_mode (mode)
changed  d/linked (contents)
removed  d/linked3
changed  d/linked4 (contents)
renamed  d/linked2 -> d/linked5 (contents)
changed  d/mode (mode)
changed  d/owner (owner, group)
changed  d/private/ (mode)
removed  d/removed
changed  d/replaced (contents)
changed  d/small (contents)
renamed  d/swap2 -> d/swap1
renamed  d/swap1 -> d/swap2
changed  d/symlink (contents)
changed  d/time (mtime)
removed  d/under
renamed  d/over -> d/under
changed  d/xattr (xattrs)
LINES
lists 0 first d <expected
lists 0 "$first" ./m/d/ --to "$second" <expected
lists 0 first d --to 0s <expected
lists 0 first shortcut < <(sed 's| d/| shortcut/|g' expected)
lists 0 second </dev/null

# ---- a DIR on one side, on neither, or a file ----
prints "removed  left/ removed  left/f" "${node[@]}" diff first left
prints "added    right/ added    right/f" "${node[@]}" diff first right
prints "removed  right/ removed  right/f" "${node[@]}" diff second right --to first
prints "removed  d/kind added    d/kind/" "${node[@]}" diff first d/kind
prints "changed  d/small (contents)" "${node[@]}" diff first d/small
says 1 "nowhere: no such file or directory in first or in the present" "${node[@]}" diff first nowhere
says 1 "no such snapshot" "${node[@]}" diff nope
says 1 "no such snapshot" "${node[@]}" diff first --to nope
says 1 "no snapshot is that old" "${node[@]}" diff 1999-01-01
says 2 "too few arguments" "${node[@]}" diff

# ---- odd names ----
for name in $'a\nadded    b' 'c -> d' $'e\e[2J' $'f\xff' 'g\377' $'h\xc2\x9b' é; do touch "m/$name"; done
mv m/right m/$'r"\xfe'
lists 0 second <<'LINES'
added    "a\nadded    b"
added    "c -> d"
added    "e\033[2J"
added    "f\377"
added    "g\\377"
added    "h\302\233"
renamed  right/ -> "r\"\376/"
added    é
LINES
ts 1 diff second --json | python3 -c '
import json, os, sys
lines = json.load(sys.stdin)
paths = {bytes.fromhex(l["path_hex"]) if "path_hex" in l else l["path"].encode() for l in lines}
assert paths == set(os.listdir(b"m")) - {b"d", b"shortcut", b".toystore"}, paths
assert [lines[6][k] for k in ("change", "from", "kind", "differs")] == ["renamed", "right", "directory", []]
' || fail "--json: $(ts 1 diff second --json)"
says 0 '"differs": ["owner", "group"]' "${node[@]}" diff first d/owner --json

# ---- a full pipe stops the command at its first output ----
fill_pipe() {
    rm -f pipe && mkfifo pipe && exec 7<>pipe
    dd if=/dev/zero of=pipe bs=4096 oflag=nonblock 2>/dev/null
}
is_blocked() { grep -q pipe_write "/proc/$1/wchan"; }

# Only the snapshots of commands are complete, and all but the command's own have names.
has_own_snapshots() { # COUNT
    ts 1 history --json | python3 -c '
import json, sys
own = [s for s in json.load(sys.stdin) if s["complete"] and not s["names"]]
sys.exit(len(own) != int(sys.argv[1]) and str(own))' "$1"
}
wait_for 30 has_own_snapshots 0 || fail "diff has left a snapshot"
ts 1 log >log.before
fill_pipe
stdbuf -o0 toystore "${node[@]}" diff first >pipe &
wait_for 30 is_blocked $! || die "diff does not print"
has_own_snapshots 1 || fail "the present is not read from a snapshot"
kill -9 $!
wait_for 30 has_own_snapshots 0 || fail "a killed diff has left a snapshot"
ts 1 log | diff log.before - || fail "diff is logged as a change"

take doomed >/dev/null
take later >/dev/null
fill_pipe
toystore "${node[@]}" diff doomed --to 0s >out 2>pipe &
reader=$!
wait_for 30 is_blocked "$reader" || die "diff does not name the snapshot of --to"
ts 1 snapshot --release doomed
exec 8<pipe 7>&-
tr -d '\0' <&8 >err
wait "$reader"
[[ $? = 1 && ! -s out ]] || fail "a released snapshot is compared: $(cat out)"
has_said "expired or was released"

# ---- an automatic snapshot lacks transient files ----
mkdir m/t m/t/vm && ts 1 class t/vm --snapshots off >/dev/null
ts 1 put t/vm/disk one
before=$(take transient)
find_automatic() { ts 1 history | awk -v after="$before" 'NF == 1 && $1 > after { print $1; exit }' | grep .; }
wait_for 60 find_automatic || die "no automatic snapshot follows"
automatic=$(find_automatic)
ts 1 put t/new one
lists 1 transient t --to "$automatic" </dev/null
has_said "t/vm/: not all files were compared"
lists 1 "$automatic" t <<<"added    t/new"
ts 1 rm t/vm/disk
prints "added    t/new removed  t/vm/disk" "${node[@]}" diff transient t

# ---- unreadable data, on either side ----
head -c 200000 /dev/urandom >data
ts 1 put c/file <data
take corrupt >/dev/null
ts 1 put c/file < <(head -c 200000 /dev/urandom)
take intact >/dev/null
prints "changed  c/file (contents, mtime)" "${node[@]}" diff corrupt c
skip_final_check "a file is corrupted on purpose, and nodes are removed with their data"
python3 - d1/packs/* <<'PYTHON' || die "the file is in no pack"
import sys
sample, found = open("data", "rb").read()[5000:5032], False
for path in sys.argv[1:]:
    with open(path, "r+b") as pack:
        if (at := pack.read().find(sample)) >= 0:
            pack.seek(at)
            found = pack.write(b"damaged!")
sys.exit(not found)
PYTHON
for sides in "corrupt --to intact" "intact --to corrupt"; do
    # shellcheck disable=SC2086
    lists 1 $sides </dev/null
    has_said "corrupt: cannot be compared"
    has_said "c/file: "
done
ts 1 snapshot --release corrupt

# ---- a symbolic link is compared itself, and then what it leads to ----
mkdir -p m/links/{a,b} && touch m/links/b/new
for name in turned kept; do ln -s a m/links/$name; done
ln -s nowhere m/links/dangling && ln -s /a m/links/absolute
touch -h -d @1 m/links/{turned,dangling,absolute}
take links >/dev/null
ln -sfn b m/links/turned && ln -sfn elsewhere m/links/dangling && ln -sfn /b m/links/absolute
touch -h -d @1 m/links/{turned,dangling,absolute}
touch m/links/a/more
lists 0 links links/turned <<<$'changed  links/turned (contents)\nadded    links/turned/new'
lists 0 links links/kept <<<"added    links/kept/more"
lists 0 links "$work/m/links/dangling" <<<"changed  links/dangling (contents)"
lists 1 links links/absolute <<<"changed  links/absolute (contents)"
has_said "only the link is compared"
lists 1 links links/absolute/below </dev/null
ln -s "$work/m/links/a" m/links/mounted
lists 0 links "$work/m/links/mounted/" <<<"added    links/a/more"

# ---- a stopped node, no quorum, and a loss that names no files ----
wait_for 60 umount m || die "the mount is busy"
for i in 2 3; do start_node "$i"; done
wait_for 90 settled 1 3 || die "the nodes do not join"
take three >/dev/null
ts 1 rm t/new
kill_node 3
lists 0 three t <<<"removed  t/new"
take two >/dev/null
kill_node 2
lists 3 three t --to two </dev/null
is_alone() { ts 1 status 2>&1 | grep "1 of 3 nodes"; }
wait_for 60 is_alone || die "the nodes are not missed"
for name in n2 n3; do says 0 "" "${node[@]}" remove "$name" --force --accept-loss --no-wait; done
wait_for 60 lists_loss 1 " accepted: " || die "the loss is not recorded"
wait_for 60 settled 1 1 || die "the nodes are not removed"
lists 1 three t --to two <<<"missing  t/new"
has_said "names no files"
exit 0
