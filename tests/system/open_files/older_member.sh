#!/usr/bin/env bash
# Beside a member of protocol version 8, an open file loses its data as it did in that release. Files that were opened
# in that time are protected once version 9 is active.
# shellcheck source=tests/system/open_files/common.sh
. "$(dirname "$0")/common.sh"
old=$("$here/../upgrade/build_release.sh" "$BUILD" 8) || exit
TOYSTORED=$old/toystored start_node 1 --partitions 16 "${production_probes[@]}"
wait_for 60 settled 1 1 || die "node 1 does not come up"
for i in 2 3; do start_node $i "${production_probes[@]}"; done
for i in 1 2 3; do wait_for 60 settled $i 3 || die "node $i does not join"; done
keep_no_snapshots "$(host 1)"
add_mount a "${production_probes[@]}"
add_mount b "${production_probes[@]}"
make_files "$a"/{mount,command,later}.{read,map}
hold before "$b"/{mount,command}.*
hold after "$b"/later.*
await_reclamation
rm "$a"/mount.* && ts 2 rm command.read && ts 2 rm command.map || die "cannot remove the files"
await_chunks $((2 * file_chunks))
holders stale before
release before

stop_node 1
start_node 1 --seed "$(host 2)" "${production_probes[@]}"
for i in 1 2 3; do wait_for 120 speaks $i 9 || die "node $i keeps the old protocol version"; done
wait_for 60 grep -q '"protocol": 9' "$b/.toystore/status" || die "the mount keeps the old protocol version"
rm "$a/later.read" && ts 2 rm later.map || die "cannot remove the files"
await_reclamation
holders verify after
release after
await_chunks 0
