#!/usr/bin/env bash
# toystore cp: a copy equals its snapshot, shares its data, obeys quotas, and replaces nothing.
# shellcheck source=tests/system/trees/lib.sh
. "$(dirname "$0")/lib.sh"
start_cluster 3 --partitions 16
start_mount m --seed "$(host 1)" -o acl
m=$work/m
plant "$m/tree" || die "no tree"
describe "$m/tree" >"$work/monday"
toystore snapshot monday >/dev/null || die "no snapshot"
echo later >>"$m/tree/small"

says 0 '"files": 14' --json cp -r tree now
diff <(describe "$m/tree") <(describe "$m/now") || fail "the copy differs"
says 0 "" cp -r --at monday "$m/tree" "$m/then"
diff "$work/monday" <(describe "$m/then") || fail "the copy differs from its snapshot"
echo changed >"$m/then/small"
prints "small later" get tree/small
prints changed get then/shared/link
says 0 "" cp tree/large single
cmp "$m/tree/large" "$m/single" || fail "a single file"
says 0 "" cp -r tree tree/inside
[[ -e $m/tree/inside/small && ! -e $m/tree/inside/inside ]] || fail "a copy inside its source"

# ---- refusals ----
mkdir "$m/vacant"
ln -s nowhere "$m/dangling"
for target in now vacant single dangling /; do says 1 "exists" cp -r tree "$target"; done
says 1 "cp -r" cp tree other
says 1 "missing" cp -r missing other
says 1 "does not exist" cp -r tree missing/other
says 1 "" cp -r --at monday now other
says 2 "the source is empty" cp -r "" other
says 2 "ends in a slash" cp single other/
says 2 "ends in a slash" cp -r single/ other
ln -s tree/shared "$m/pointer"
says 2 "ends in a slash" cp -r pointer/ other
says 0 "" cp -r "$m/pointer/" followed
[[ ! -L $m/followed && -f $m/followed/medium ]] || fail "a link with a trailing slash is not followed"
start_node 9 --seed "$(host 9)" --partitions 16
wait_for 60 settled 9 1 || die "node 9 does not come up"
start_mount far --seed "$(host 9)"
said=$(command toystore cp -r "$m/tree" "$work/far/other" 2>&1) && fail "a copy between two clusters"
[[ $said == *cluster* ]] || fail "two clusters: $said"
[[ ! -e $m/other && ! -e $work/far/other ]] || fail "a refused copy exists"

# ---- quotas ----
mkdir "$m/limited"
toystore quota limited 1M >/dev/null
says 1 "quota" cp -r tree limited/copy
[ -z "$(ls -A "$m/limited")" ] || fail "a failed copy has left $(ls -A "$m/limited")"
says 0 "" cp -r tree/shared limited/copy

# ---- large files are shared ----
mebibytes=32
[ -z "${TOYSTORE_LONG:-}" ] || mebibytes=256
physical() { toystore --json du --physical big | grep -oP '"physical[a-z_]*": *\K[0-9]+' | sort -n | tail -n 1; }
mkdir -p "$m/big/source"
for i in 1 2 3 4; do head -c ${mebibytes}M /dev/urandom >"$m/big/source/$i"; done
before=$(physical)
says 0 "" cp -r big/source big/copy
after=$(physical)
((before > 4 * mebibytes << 20 && after - before < before / 100)) || fail "the copy takes space: $before, then $after"
says 0 "removed" rm -r --no-snapshot big/copy
says 0 "" cp -r big/source big/copy
sum=$(cat "$m"/big/source/* | md5sum)
says 0 "removed" rm -r --no-snapshot big/source
[ "$(cat "$m"/big/copy/* | md5sum)" = "$sum" ] || fail "the copy has not outlived its source"
ends_clean "in the end"
check_emptied_store
