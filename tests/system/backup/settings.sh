#!/usr/bin/env bash
# Backups carry quotas and classes, and restore --settings applies them.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
start_cluster 1
start_mount m --seed "$(host 1)"
m=$work/m
cd "$work" || die "no scratch directory"
must() { ts 1 "$@" || fail "$*: status $?"; }
settings() { # DIR: those at and below it, by their paths in it
    python3 - "$1" "$(ts 1 quota --json)" "$(ts 1 class --json)" <<'END'
import json, sys
top, found = sys.argv[1], []
for item in json.loads(sys.argv[2]) + json.loads(sys.argv[3]):
    if (item["path"] + "/").startswith(top + "/"):
        values = [item[key] for key in ("bytes", "files", "layout", "compress", "snapshots") if key in item]
        found.append(":".join(["." + item["path"][len(top):], *(str(value or "-") for value in values)]))
print(*sorted(found))
END
}
has() { [ "$(settings "$1")" = "$2" ] || fail "$1 has: $(settings "$1"); wanted: $2"; }

mkdir -p chain "$m"/top/t/{a/deep,b,c,moves}
head -c 300000 /dev/zero | tr '\0' x >"$m/top/t/a/deep/large"
echo linked >"$m/top/t/a/link" && ln "$m"/top/t/{a,c}/link
must class top copies
must quota top/t 9000000
must quota top/t/a/deep 1000 7
must quota top/t/b 2000
must quota top/t/moves 3000
must class top/t/a --compress off
must class top/t/c --snapshots off
first=".:9000000:- .:copies:-:-"
first="./a/deep:1000:7 ./a:-:off:- ./b:2000:- ./c:-:-:off ./moves:3000:- $first"
must backup chain/1.tar top/t --index chain/index
[ -z "$(tar -tf chain/1.tar 2>&1 >/dev/null)" ] || fail "GNU tar complains"
must restore chain/1.tar plain
has plain ""
must restore chain/1.tar steps --settings
has steps "$first"
physical=$(ts 1 du --physical --json steps/a | json_number physical_bytes)
[ "$physical" -ge 300000 ] || fail "a restored file is not stored in its class: $physical bytes"

# Only settings change, and a directory is renamed.
must quota top/t/b none
must quota top/t/a/deep 1500
must class top/t/c none
mv "$m/top/t/moves" "$m/top/t/moved"
must backup chain/2.tar top/t --index chain/index
second="./a/deep:1500:- ./a:-:off:- ./moved:3000:- .:9000000:- .:copies:-:-"
must restore chain/2.tar steps --settings
has steps "$second"
must restore chain whole --settings
has whole "$second"
must restore chain/2.tar plain --settings
has plain "$second"
mkdir "$m/only"
must restore chain only --only a --settings
has only "./a/deep:1500:- ./a:-:off:-"

# The root of a store in use takes the settings of a root only.
must restore chain/1.tar --settings
ts 1 quota / 2>/dev/null && fail "the store has got the quota of a directory"
rm "$m"/{.,top/t,steps,plain,whole}/c/link
must quota / 1T
must backup all.tar
must quota / none
must restore all.tar --settings
ts 1 quota / >/dev/null || fail "the quota of the root is not restored"

# What cannot be applied is an error.
tar -cf foreign.tar chain/index
ts 1 restore foreign.tar foreign --settings 2>said && fail "--settings succeeds without settings"
[ ! -e "$m/foreign" ] || fail "a refused restore has created its target"
sed 's/"layout":"copies"}/"layout":"coded" }/' chain/1.tar >coded.tar
ts 1 restore coded.tar coded --settings 2>said && fail "a class that needs a stripe is dropped in silence"
grep -q "config stripe" said || fail "restore says: $(cat said)"
cmp "$m"/{top/t,coded}/a/deep/large || fail "a refused class has stopped the restore"
has coded "${first% *}"
