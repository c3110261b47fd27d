#!/usr/bin/env bash
# A paused mount delays no deletion, and keeps its open files until it is retired. Their space is then freed, like
# that of a killed mount. When the mount returns, it reports errors, and protects its other open files again.
# shellcheck source=tests/system/open_files/common.sh
. "$(dirname "$0")/common.sh"
start_store 1 "${production_probes[@]}" # a silent mount is retired after about 70 s
add_mount paused "${production_probes[@]}"
add_mount killed "${production_probes[@]}"
make_files "$a"/{short,long,later,killed}.{read,map}
hold short "$b"/short.*
hold long "$work"/paused/long.*
hold later "$work"/paused/later.*
hold killed "$work"/killed/killed.*
await_reclamation

kill -STOP "${pid_of[b]}" "${pid_of[paused]}"
kill_mount killed
# A deletion may wait for a lease, which lasts 2 s.
timeout 20 rm "$a"/{short,long,killed}.* || die "the deletion waits for a silent mount"
await_reclamation
kill -CONT "${pid_of[b]}"
holders verify short
release short

await_chunks $((2 * file_chunks)) 180
kill -CONT "${pid_of[paused]}"
wait_for 60 ls "$work/paused/later.read" || die "the mount does not return"
holders stale long
grep -q 'long.read: .*deleted.*declared this process dead' "$work/paused.log" || fail "the mount does not log why the data is gone"
release long

await_reclamation paused
rm "$a"/later.*
await_reclamation
holders verify later
release later
await_chunks 0
