#!/usr/bin/env bash
# Open files keep their data, and their space returns, if the deleting mount is unmounted, hands over or is killed
# right after the deletion, and if the holding mount hands over before or after it.
# shellcheck source=tests/system/open_files/common.sh
. "$(dirname "$0")/common.sh"
start_store 1 "${production_probes[@]}"
hand_over() { mount.toystore none "$work/$1" -o remount,restart || die "$1 does not hand over"; }
# open_and_delete NAME DELETER: mount b opens three files. The deleter removes them, and a fourth one.
open_and_delete() {
    make_files "$a/$1"/{"$1".{read,map,write},unopened}
    hold "$1" "$b/$1/$1".*
    rm "$work/$2/$1"/* || die "$2 cannot remove the files"
}
add_mount unmounted "${production_probes[@]}"
add_mount restarted "${production_probes[@]}"

make_files "$a"/early.{read,map,write}
hold early "$b"/early.*
open_and_delete unmount unmounted
unmount unmounted
open_and_delete handover restarted
hand_over restarted
open_and_delete late a
hand_over b
rm "$a"/early.*
await_chunks $((12 * file_chunks))
await_reclamation
holders verify unmount late

echo "a second handover, after the files have been kept"
hand_over b
await_reclamation
holders verify early handover unmount late
holders unlinked early handover unmount late
release early handover unmount late
await_chunks 0

echo "a deleter that is killed after it has stored its garbage"
add_mount killed "${production_probes[@]}"
open_and_delete kill killed
await_chunks $((3 * file_chunks))
await_reclamation killed
kill_mount killed
await_reclamation
holders verify kill
release kill
await_chunks 0
