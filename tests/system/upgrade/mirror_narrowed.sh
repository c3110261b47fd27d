#!/usr/bin/env bash
# Release 0.2.0 mirrors a directory with its own permissions, whatever its parents allow. The first run after the
# upgrade narrows them, and says so once.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
old=$("$system_tests/upgrade/build_release.sh" "$BUILD" 6) || exit
cd "$work" || die "no scratch directory"

start_sites() {
    local i
    for i in 1 2; do
        toystored --data "d$i" --host "$(host $i)" --name "n$i" --partitions 8 --probe-interval 200 >>"n$i.log" 2>&1 &
        pid_of[$i]=$!
    done
    for i in 1 2; do wait_for 60 ts $i status --wait 10 || die "node $i does not come up"; done
}
# mirror_gives NAME MODE NOTICES: mirrors home/site/NAME, which prints that many notices and leaves the copy with MODE.
mirror_gives() {
    ts 1 mirror "home/site/$1" --state "$1.state" -- toystore --node "$(host 2)" receive "$1" 2>said ||
        fail "$1: $(cat said)"
    [ "$(grep -c 'narrower permissions' said)" = "$3" ] || fail "$1: not $3 notices: $(cat said)"
    ts 2 ls -l | grep -q "^$2 .* $1/\?\$" || fail "$1 does not have the mode $2: $(ts 2 ls -l)"
}

mkdir -p home/site/{changed,unchanged}
chmod -R 755 home
chmod 750 home/site
tar -cf tree.tar home
PATH=$old:$PATH start_sites
PATH=$old:$PATH ts 1 restore tree.tar || die "no files"
for name in changed unchanged; do PATH=$old:$PATH mirror_gives $name drwxr-xr-x 0; done

for i in 1 2; do stop_node $i || fail "node $i ends with status $?"; done
start_sites
ts 1 put home/site/changed/page one
for name in changed unchanged; do
    mirror_gives $name drwxr-x--- 1
    mirror_gives $name drwxr-x--- 0
    ts 1 put "home/site/$name/page" two
    mirror_gives $name drwxr-x--- 0
done
