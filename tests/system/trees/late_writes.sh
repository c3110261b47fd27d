#!/usr/bin/env bash
# The undo of rm -r has every file that was closed in the tree, also after the command's first snapshot.
# shellcheck source=tests/system/trees/late_lib.sh
. "$(dirname "$0")/late_lib.sh"

# with_writer TREE: removes the tree under a program that creates files until it fails.
with_writer() {
    mkdir -p "$m/$1/sub" && : >"$work/closed" || die "no $1"
    python3 "$trees_tests/writer.py" "$m/$1/sub" >"$work/closed" &
    pid_of[writer]=$!
    wait_for 60 grep -qx 10 "$work/closed" || die "the writer does not start"
    toystore rm -r "$1" 2>"$work/rm.log" || fail "rm -r $1 exits with $?"
    wait "${pid_of[writer]}"
    unset "pid_of[writer]"
    undo "$1"
    local lost
    lost=$(while read -r name; do [ "$(cat "$m/$1/sub/$name" 2>&1)" = "$name" ] || echo "$name"; done <"$work/closed" | wc -l)
    ((lost == 0)) || fail "$1: the undo lacks $lost of $(wc -l <"$work/closed") files"
}

# ---- only a tree that has changed keeps a second snapshot, and both are released together ----
plant "$m/quiet" || die "no tree"
says 0 "to undo this" rm -r quiet
wait_for 30 keeps 1 || fail "an unchanged tree keeps $(instant_snapshots) snapshots"
late changed
toystore --node "$relay" rm -r changed 2>"$work/rm.log" || fail "rm -r exits with $?"
wait_for 30 keeps 3 || fail "two trees keep $(instant_snapshots) snapshots"
prints old get --at "$(undo_time)" changed/sub/rewritten
undo changed
has_late_changes changed

# ---- each form of undelete reads that snapshot ----
says 0 "" rm -r --no-snapshot changed
says 0 "" undelete changed/sub/late
prints late get changed/sub/late
says 0 "" undelete --missing --at "$(undo_time)" changed
has_late_changes changed
rm "$m/changed/sub/late"
says 0 "--at $(undo_time)" undelete --missing changed
says 0 "" undelete --at "$(undo_time)" changed/deleted
prints old get changed/deleted
says 0 "" snapshot --release "$(undo_time)"
wait_for 30 keeps 1 || fail "the release leaves $(instant_snapshots) snapshots"

# ---- a passing obstacle to that snapshot is waited out, and both commands report a lasting one ----
late retried
upstream=$relay hook "touch refused; false" .toystore/config/trash '' # a request for a snapshot has no key
says 0 "to undo this" --node "$relay" rm -r retried
[ -e "$work/refused" ] || fail "no snapshot was refused"
says 0 "" undelete retried
has_late_changes retried
late missed
HOOK_ERROR="a disk is full" upstream=$relay hook false .toystore/config/trash ''
says 0 "the undo lacks any changes after the snapshot" --node "$relay" rm -r missed
trash_is_empty || fail "the tree is not freed without its second snapshot"
says 0 "could not keep a second snapshot" undelete missed
prints old get missed/sub/rewritten

# ---- a single file has no second snapshot, so the command warns ----
echo old >"$m/single"
hook "echo new >$m/single" .toystore/config/history single
says 0 "the undo lacks any changes" --node "$relay" rm -r single

# ---- a continuous writer ----
with_writer healthy
kill_node 3
with_writer degraded
start_node 3
wait_for 60 settled 3 3 || die "node 3 does not return"
ends_clean "in the end"
