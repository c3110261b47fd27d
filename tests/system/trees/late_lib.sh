# shellcheck shell=bash
# Shared by the tests of changes that follow the first snapshot of toystore rm -r. Starts three nodes, and the mount $m.
# shellcheck source=tests/system/trees/lib.sh
. "$(dirname "$0")/lib.sh"
start_cluster 3 --partitions 16
start_mount m --seed "$(host 1)" -o acl
m=$work/m

undo_time() { grep -oP 'undelete --at \K\S+' "$work/rm.log"; }
undo() { says 0 "" undelete --at "$(undo_time)" "$1"; }
# late TREE: the next command through $relay changes the tree just before it moves the tree into the trash.
late() {
    mkdir -p "$m/$1/sub" && echo old >"$m/$1/sub/rewritten" && echo old >"$m/$1/deleted" || die "no $1"
    hook "cd $m/$1 && echo new >sub/rewritten && echo late >sub/late && rm deleted" '*/trash'
}
has_late_changes() {
    prints new get "$1/sub/rewritten"
    prints late get "$1/sub/late"
    prints sub/ ls "$1"
}
instant_snapshots() { find "$m/.toystore/at" -mindepth 1 -maxdepth 1 -name '*T??.??.*' | wc -l; }
keeps() { [ "$(instant_snapshots)" = "$1" ]; }
