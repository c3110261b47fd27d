#!/usr/bin/env bash
# A mount of this build hands over to the previous release, as in the rollback of a package, and takes over again.
# shellcheck source=tests/system/upgrade/rollback_lib.sh
. "$(dirname "$0")/rollback_lib.sh"

export REAL=$new/mount.toystore
start_cluster 1 "${production_probes[@]}"
keep_no_snapshots "$(host 1)"
keep_old_protocol 1
for kind in client delegating storing; do
    options=(--seed "$(host 1)" "${production_probes[@]}")
    [ $kind != delegating ] || options+=(-o delegate)
    [ $kind != storing ] || options+=(--data "$work/d2" --host "$(host 2)")
    install_programs "$new"
    MOUNT_TOYSTORE=$work/bin/mount.toystore start_mount $kind "${options[@]}"
    [ $kind != storing ] || wait_for 60 settled 1 2 || die "the mount does not join"
    # The first handover is to the installed program, and the second to REAL.
    install_programs "$old"
    python3 "$here/../handover/state.py" "$work"/{$kind,idle1} "$work" ||
        die "$kind: open files, locks or watches do not survive"
    python3 "$here/rollback_extents.py" "$work"/{$kind,idle1,bin} "$old" "$new" || die "$kind: fragmented files differ"
done
wait_for 60 ts 1 check || fail "check does not exit with 0"
ts 1 losses || fail "a loss is recorded"
