#!/usr/bin/env bash
# toystore rm -r: what it refuses, what it spares, and its undo.
# shellcheck source=tests/system/trees/lib.sh
. "$(dirname "$0")/lib.sh"
start_cluster 3 --partitions 16
start_mount m --seed "$(host 1)" -o acl
m=$work/m
plant "$m/tree" || die "no tree"

# ---- refusals ----
says 1 "the root cannot be removed" rm -r /
says 1 "the root cannot be removed" rm -r "$m"
says 1 "No such file" rm -r missing
says 2 "-r" rm --no-wait tree
says 1 "rm -r" rm tree
toystore rm -r .toystore 2>/dev/null && fail "the cluster's own directory is removed"
for path in "$m/tree/." "$m/tree/shared/.." "$m/tree/shared/../"; do says 2 "ends in . or .." rm -r "$path"; done
mkdir "$m/tree/shared/tree"
(cd "$m/tree/shared" && says 2 "write ./tree for that one" rm -r tree && says 0 "removed tree/shared/tree" rm -r ./tree)
mkdir "$m/other" "$m/another"
(cd "$m" && says 0 "removed other" rm -r --no-snapshot other)
(cd "$m/tree" && says 0 "removed another" rm -r --no-snapshot another)
[ -e "$m/tree/small" ] || die "a refused command has removed something"

# ---- a final symbolic link is not followed ----
ln -s tree "$m/pointer"
says 0 "removed pointer" rm -r --no-snapshot pointer
[[ ! -L $m/pointer && -e $m/tree/small ]] || die "the link is followed"
ln -s tree "$m/pointer"
toystore rm -r --no-snapshot "$m/pointer/" 2>/dev/null
[ -e "$m/tree/small" ] || die "a link with a trailing slash is followed"

# ---- names elsewhere stay, settings go, and the undo has the last writes ----
ln "$m/tree/shared/medium" "$m/outside"
sum=$(md5sum <"$m/outside")
toystore quota tree/shared 1G >/dev/null && toystore class tree/shared --compress off >/dev/null || die "no settings"
describe "$m/tree" | sed 's/\(medium 40960\) 2/\1 1/; /medium .*medium$/d' >"$work/before"
said=$(toystore rm -r "$m/tree" 2>&1) || fail "rm -r exits with $?: $said"
[ ! -e "$m/tree" ] || fail "the mount still has the tree"
[ "$(md5sum <"$m/outside") $(stat -c %h "$m/outside")" = "$sum 1" ] || fail "the name outside the tree"
trash_is_empty || fail "the command has left work"
toystore --json quota | grep shared && fail "the quota stays"
toystore --json class | grep shared && fail "the class stays"
says 0 "removed tree after the snapshot" log
[[ $said == *"to undo this within a day: toystore undelete "* ]] || die "no way to undo it: $said"
eval "toystore ${said##*: toystore }" 2>"$work/undo.log" || fail "the undo exits with $?"
diff "$work/before" <(describe "$m/tree") || fail "the tree has come back changed"

echo last >"$m/tree/last"
says 0 "to undo this" rm -r tree
says 0 "" undelete tree
prints last get tree/last

# ---- the number of undos is limited, and one can be released ----
for ((i = 0; i < 40; i++)); do
    mkdir "$m/many$i"
    said=$(toystore rm -r "many$i" 2>&1) || die "rm -r exits with $?: $said"
    [[ $said =~ --at\ ([^ ]+) ]] || break
    newest=${BASH_REMATCH[1]}
done
[[ $said == *"there is no undo"*"--release TIME"* ]] || fail "the limit is not explained: $said"
says 0 "" snapshot --release "$newest"
says 1 "no snapshot has this name" snapshot --release "$newest"
mkdir "$m/again"
says 0 "to undo this" rm -r again

# ---- without a snapshot ----
says 0 '"snapshot": null' --json rm -r --no-snapshot tree/shared
says 0 "there is no undo" rm -r --no-snapshot tree/read-only
toystore config history off >/dev/null
says 0 "there is no undo, because no snapshot could be kept: snapshots are off" rm -r tree
toystore config history on >/dev/null

# ---- the parent's quota is credited at once ----
mkdir -p "$m/limited/old"
toystore quota limited 5M >/dev/null
uses() { [ "$(toystore --json quota limited | json_number bytes_used)" = "$1" ]; }
fits() { head -c 4M /dev/urandom >"$m/limited/$1"; }
fits old/file && wait_for 60 uses $((4 << 20)) || die "the quota does not count the tree"
overflows() { rm -f "$m/limited/old/more" && ! fits old/more; }
wait_for 60 overflows || die "the mount does not enforce the quota"
says 0 "removed" rm -r --no-wait limited/old
wait_for 10 uses 0 || fail "the quota still counts the tree"
wait_for 10 fits new || fail "the mount does not learn of the free space"
ends_clean "after --no-wait"

# ---- but not with data that another name keeps. So far from the limit, no count is due otherwise. ----
toystore quota limited 1G >/dev/null
rm -f "$m/limited/new" && mkdir "$m/limited/kept" && fits kept/file && cp -al "$m/limited/kept" "$m/limited/twin" || die "no links"
is_settled() { uses $((4 << 20)) && (($(toystore --json quota limited | json_number age_seconds) >= 6)); }
wait_for 60 is_settled || die "the quota does not count the linked file once"
says 0 "removed" rm -r limited/twin
wait_for 20 uses $((4 << 20)) || fail "the quota is credited with a file that stays"

# ---- mirrors ----
start_node 9 --seed "$(host 9)" --partitions 16
wait_for 60 settled 9 1 || die "node 9 does not come up"
mkdir -p "$m/sites/site/a" "$m/sites/site/b" "$m/sites/sit"
toystore mirror sites/site --state "$work/state" -- toystore --node "$(host 9)" receive copies/site >"$work/mirror.log" 2>&1 ||
    die "no mirror"
for path in sites sites/site; do says 1 "mirror" rm -r $path; done
for path in copies copies/site copies/site/a; do says 1 "mirror" --node "$(host 9)" rm -r $path; done
for path in sites/site/a sites/sit; do says 0 "removed" rm -r $path; done
check_emptied_store
