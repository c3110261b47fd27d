#!/usr/bin/env bash
# The undo of rm -r has the last changes of a tree, and the limit of undos holds, also if the nodes finish the removal.
# shellcheck source=tests/system/trees/late_lib.sh
. "$(dirname "$0")/late_lib.sh"

late unawaited
toystore --node "$relay" rm -r --no-wait unawaited 2>"$work/rm.log" || fail "rm -r --no-wait exits with $?"
wait_for 60 trash_is_empty || die "the nodes do not free the tree"
says 0 "" undelete unawaited
has_late_changes unawaited
says 0 "" snapshot --release "$(undo_time)"

# kill_after_move TREE: the command is killed when the tree is in the trash, and has no second snapshot yet.
kill_after_move() {
    late "$1"
    ln "$m/$1/sub/rewritten" "$m/$1.link" || die "no link"
    upstream=$relay hook "kill -KILL \$(cat rm.pid); false" .toystore/config/trash
    sh -c 'echo $$ >"$0"; exec "$@"' "$work/rm.pid" toystore --node "$relay" rm -r "$1" 2>"$work/rm.log"
    [ $? = 137 ] || die "rm -r $1 is not killed"
}
kill_after_move impatient
undo impatient
has_late_changes impatient
says 0 "" snapshot --release "$(undo_time)"

kill_after_move killed
is_freed() { [ "$(stat -c %h "$m/killed.link")" = 1 ]; }
wait_for 120 is_freed || die "the nodes do not free the tree of the killed command"
undo killed
has_late_changes killed
says 0 "" snapshot --release "$(undo_time)"

# ---- unchanged trees get 32 undos, although the nodes compare them later ----
for i in {1..32}; do
    says 0 "" put "tree$i/file" text
    says 0 "to undo this" rm -r --no-wait "tree$i"
done
ends_clean "in the end"
wait_for 30 keeps 32 || fail "32 undos keep $(instant_snapshots) snapshots"
