#!/usr/bin/env bash
# Backups, restores and mirrors beside an older release's unfinished copy, and beside hard links in the trash.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
start_cluster 1
start_mount m --seed "$(host 1)" --host 127.0.0.21
cd "$work" || die "no scratch directory"
mkdir chain
mirror() { ts 1 mirror site --state state -- toystore --node "$(host 1)" receive mirrored || fail "mirror: $?"; }
names() { (cd "$1" && find . -type f -printf '%p %n\n' | sort | xargs); }
copies_have() { # STEP NAMES
    ts 1 backup "chain/$1.tar" site --index index && ts 1 restore "chain/$1.tar" restored || fail "$1: no restore"
    ts 1 backup --live live.tar site && ts 1 restore live.tar "live$1" || fail "$1: no restore of the current files"
    mirror
    for copy in restored "live$1" mirrored; do
        [ "$(names "m/$copy")" = "$2" ] || fail "$1: $copy has $(names "m/$copy")"
    done
}

own=.toystore-clone-00000000000000cd unfinished=.toystore-clone-00000000000000ab
python3 "$system_tests/check/forge.py" "$(host 1)" copy site/copy || die "the copy cannot be listed"
mkdir -p m/site/{$own,$unfinished}
touch m/site/{$own,$unfinished}/f
copies_have 1 "./$own/f 1"
mv m/site/{$unfinished,copy}
copies_have 2 "./$own/f 1 ./copy/f 1"

# The nodes free these trees in the course of the next step.
ln m/site/copy/{f,g}
cp -al m/site m/linked
cp -al m/restored/copy m/linked-restored
for tree in linked linked-restored; do ts 1 rm -r --no-wait $tree 2>/dev/null || die "rm -r $tree: $?"; done
copies_have 3 "./$own/f 1 ./copy/f 2 ./copy/g 2"
