#!/usr/bin/env bash
# inotify reports remote changes after a parent of the mount point was renamed, also after a handover.
# shellcheck source=/dev/null
. "$(dirname "$0")/../lib.sh"
: "${work:?}"

start_cluster 1
mkdir "$work/first"
ts 1 put top/dir/seed text || die "cannot write a file"
start_mount first/whole --seed "$(host 1)"
start_mount first/part --seed "$(host 1)" --root top
watch() { # NAME DIRECTORY
    inotifywait --monitor --event create --format %f "$work/first/$2" >"$work/$1.events" 2>/dev/null &
    # shellcheck disable=SC2034 # lib.sh ends the process
    pid_of[$1]=$!
}
watch whole whole/top/dir
watch part part/dir

# The mounts find the watches a little later, so each attempt creates another file.
is_reported() {
    ts 1 put "top/dir/$1-$EPOCHREALTIME" text && grep -q "^$1-" "$work/whole.events" && grep -q "^$1-" "$work/part.events"
}
wait_for 20 is_reported before || die "no events"
mv "$work/first" "$work/second"
wait_for 20 is_reported renamed || fail "no events after the rename"
mv "$work/second" "$work/third"
mkdir -p "$work/second/whole" "$work/second/part"
wait_for 20 is_reported replaced || fail "no events with another directory at the old path"
for name in whole part; do
    mount.toystore none "$work/third/$name" -o remount,restart || fail "the handover of $name: status $?"
done
wait_for 20 is_reported handed || fail "no events after the handover"
[ -z "$(find "$work/second" -mindepth 2)" ] || fail "files were made at the old path"
