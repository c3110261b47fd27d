#!/usr/bin/env bash
# With -o export, the file handles of a snapshot stay valid after the kernel has forgotten their inodes.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
[ "$(awk '{ print $1 $2 }' /proc/self/uid_map)" = 00 ] || skip "only root can open a file by its handle"
handles=$system_tests/mount/handles.py m=$work/m at=$work/m/.toystore/at
start_cluster 1
wait_for 20 ts 1 config retention none || die "config retention"
start_mount m --seed "$(host 1)" --host "$(host 20)" -o export

# A remount drops the unused dentries and inodes of only this mount.
forget_inodes() { mount --internal-only -o remount "$m" || die "cannot remount"; }

check_handles() { # WHEN
    forget_inodes
    python3 "$handles" open "$m" "$work/taken" >"$work/found" || fail "$1: no handles"
    diff "$work/expected" "$work/found" || fail "$1: the handles lead elsewhere"
}

mkdir -p "$m/a/b" && echo old >"$m/a/b/small" && yes | head -c 100000 | tr '\n' y >"$m/a/large" &&
    mv "$m/a" "$m/renamed" && ts 1 snapshot before >/dev/null && rm -r "$m/renamed" || die "cannot create the snapshot"
python3 "$handles" take "$at" "$work/taken" && python3 "$handles" open "$m" "$work/taken" >"$work/expected" ||
    die "no handles"
grep -qx "before/renamed/b/small 4:old" "$work/expected" || die "the handles lead to: $(<"$work/expected")"
check_handles "after the kernel has forgotten them"
forget_inodes
mount.toystore none "$m" -o remount,restart || fail "the handover"
check_handles "after a handover"

# An NFS client keeps a listing until the directory's times change.
times=$(stat -c '%y %z' "$at")
ts 1 snapshot later >/dev/null || die "no snapshot"
has_new_times() { [ "$(stat -c '%y %z' "$at")" != "$times" ]; }
wait_for 10 has_new_times || fail "a new snapshot leaves the times of .toystore/at alone"
[ -z "$(ls -A "$m")" ] || fail "the root lists $(ls -A "$m")"
