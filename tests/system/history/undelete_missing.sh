#!/usr/bin/env bash
# undelete --missing lists the snapshots after which names disappeared, restores those names, and overwrites nothing.
# shellcheck source=tests/system/trees/lib.sh
. "$(dirname "$0")/../trees/lib.sh"
start_cluster 1 --partitions 16
says 0 "" config retention none
m=$work/m
start_mount m --seed "$(host 1)" -o acl
snapshot() { sync -f "$m" && toystore snapshot "$1" >/dev/null || die "no snapshot $1"; }
listed() { # DIRECTORY: DISAPPEARED/FILES/DIRECTORIES of each listed snapshot
    toystore --json undelete --missing "$1" | python3 -c 'import json, sys
print(*("{disappeared}/{files}/{directories}".format(**each) for each in json.load(sys.stdin)))'
}
without_times() { describe "$1" | sed -E 's/^(.* d [0-9]+ [0-9:]+ ) [0-9.]+$/\1/'; }
is_as_before() { without_times "$m/tree" | cmp -s - "$work/before"; }

echo "the list, and its commands"
plant "$m/tree" || die "no tree"
without_times "$m/tree" >"$work/before"
describe "$m/tree/shared" >"$work/shared"
snapshot whole
says 0 "no snapshot has a name that is missing" undelete --missing tree
says 1 "not found in any snapshot" undelete --missing never
rm -r "$m/tree/shared" # its link to small has survived
snapshot half
snapshot pause
rm "$m/tree/large" "$m/tree/fifo"
[ "$(listed tree)" = "5/5/2 2/2/0" ] || fail "the list is $(listed tree)"
[ "$(listed /)" = "5/5/2 2/2/0" ] || fail "the list of the root is $(listed /)"
says 1 "toystore undelete --missing tree" undelete tree
says 1 "toystore undelete --missing tree --at whole" undelete --at whole tree
says 0 "toystore undelete --missing tree" history tree
[ ! -e "$m/tree/large" ] || fail "the list has restored a file"
said=$(eval "$(toystore undelete --missing tree | grep -m 1 '^ *toystore')" 2>&1) || fail "the listed command: $said"
[[ $said == *"restored 5 files and 2 directories"* ]] || fail "the counts: $said"
wait_for 10 is_as_before || fail "the tree differs: $(without_times "$m/tree" | diff - "$work/before")"
describe "$m/tree/shared" | diff - "$work/shared" || fail "the restored directory differs"
says 0 "restored 0 files and 0 directories" undelete --missing tree --at whole

echo "what exists is kept"
rm "$m/tree/shared/link" "$m/tree/empty"
echo edited >"$m/tree/small"
chmod 711 "$m/tree/shared"
setfattr -n user.colour -v blue "$m/tree/shared"
mkdir "$m/tree/empty"
says 0 "tree/empty: this name is another kind of file now" undelete --missing / --at whole
prints edited get tree/small
prints small get tree/shared/link
[ "$(stat -c %a "$m/tree/shared") $(getfattr --only-values --absolute-names -n user.colour "$m/tree/shared")" = "2711 blue" ] ||
    fail "an existing directory has lost its attributes"

echo "a directory that is a link now"
mv "$m/tree/shared" "$m/elsewhere"
rm "$m/elsewhere/medium"
ln -s ../elsewhere "$m/tree/shared"
said=$(toystore undelete --missing tree --at whole 2>&1)
[[ $? = 1 && $said == *"tree/shared: this name is no directory now"*"3 files were not restored"*"1 directory was not"* ]] ||
    fail "a replaced directory: $said"
says 1 "no directory now" undelete --missing tree/shared/medium --at whole
toystore get elsewhere/medium >/dev/null 2>&1 && fail "undelete has followed the link"

echo "a directory that is absent, with its parent"
mv "$m/tree" "$m/aside"
says 0 "restored 3 files and 3 directories" undelete --missing tree/shared --at whole
says 0 "" undelete --missing tree --at whole
wait_for 10 is_as_before || fail "the tree differs: $(without_times "$m/tree" | diff - "$work/before")"

echo "a private directory that was made again"
mkdir -m 700 "$m/private" && echo secret >"$m/private/file" && snapshot private
rm -r "$m/private" && mkdir -m 755 "$m/private"
says 0 "private: warning: this is a newer directory" undelete --missing private --at private

echo "a tree that was partial long before it was removed"
rm "$m/tree/fifo"
for name in first second; do snapshot $name; done
rm -rf "$m/tree"
says 0 "toystore undelete --missing tree" undelete tree

echo "the unfinished copy of an older release"
mkdir -p "$m/site/.toystore-clone-"{0123456789abcdef,1111111111111111}
chmod 700 "$m/site/.toystore-clone-0123456789abcdef"
sync "$m/site/.toystore-clone-"*
says 0 "" cp -r site twin
prints .toystore-clone-1111111111111111/ ls twin
says 0 "" rm -r site
says 0 "" undelete site
prints .toystore-clone-1111111111111111/ ls site
says 0 "no snapshot has a name that is missing" undelete --missing site
