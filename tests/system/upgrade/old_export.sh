#!/usr/bin/env bash
# An export of the release with protocol version 7 keeps its handles through a handover, which confines it and protects
# it from the out-of-memory killer. It can be handed back, and so can an ordinary mount that the current build started.
. "$(dirname "$0")/../handover/common.sh"
. "$(dirname "$0")/../lib/oom_score.sh"
[ "$(awk '{ print $1 $2 }' /proc/self/uid_map)" = 00 ] || skip "only root can open a file by its handle"
old=$("$here/build_release.sh" "$BUILD" 7) || exit
export PYTHONPATH=$here/../lib
step() { python3 -B "$here/../mount/confined.py" "$work" "$@" 9<"$work/part"; }
switch_to() { # EXECUTABLE NAME
    install_executable "$1"
    hand_over "$2" && [ "/proc/$(worker_of "$2")/exe" -ef "$1" ] || die "$2 does not run $1"
}
client=(--seed "$(host 1)" "${production_probes[@]}")

TOYSTORED=$old/toystored start_cluster 1 "${production_probes[@]}"
start_mount plain "${client[@]}"
install_executable "$old/mount.toystore"
start_mount whole "${client[@]}" -o export
mkdir "$work/part" && step prepare || die "cannot create the files"
# shellcheck disable=SC2034 # lib.sh reads it
within['part']=$(with_score 0)
start_mount part "${client[@]}" --root projects/guest -o export
expect_scores part 0 0

# The path in the options now names another directory.
mv "$work"/plain/projects/{guest,renamed} && mkdir "$work/plain/projects/guest" || die "cannot rename"
for round in 1 2; do
    step boundary 2>/dev/null && fail "the old release has resolved no handle outside"
    switch_to "$REAL" part
    step boundary || fail "the boundary after upgrade $round"
    expect_scores part -900 -900 -900
    switch_to "$old/mount.toystore" part
    echo $round >"$work/part/a/round" || fail "cannot write after rollback $round"
done
switch_to "$old/mount.toystore" plain
[ "$(<"$work/plain/projects/renamed/a/round")" = 2 ] || fail "an ordinary mount cannot read after a rollback"

unmount part
install_executable "$REAL"
start_mount part "${client[@]}" --root projects/renamed -o export
step boundary || fail "the old handles in a new mount"
