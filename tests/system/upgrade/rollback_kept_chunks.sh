#!/usr/bin/env bash
# This build keeps the chunks that a restored data directory does not know. The previous release must not free them.
# shellcheck source=tests/system/upgrade/rollback_lib.sh
. "$(dirname "$0")/rollback_lib.sh"
cd "$work" || die "no scratch directory"

start() { # PROGRAMS
    install_programs "$1"
    start_node 1 --disk "$work/hdd" --partitions 16 "${production_probes[@]}"
    wait_for 60 settled 1 1 || die "the node does not come up"
}

start "$old"
keep_old_protocol 1
stop_node 1
cp -a d1 image
start "$new"
head -c 3M /dev/urandom >content
ts 1 put file <content || die "put exits with $?"
stop_node 1

mv d1 current
mv image d1
start "$new"
warning_raised 1 unknown_chunks
stop_node 1
start "$old"
ts 1 repair >/dev/null || fail "repair exits with $?"
stop_node 1
start "$new"
warning_raised 1 unknown_chunks
lacks_warning 1 kept_aside || fail "one cause has two warnings"
stop_node 1

mv d1 image
mv current d1
start "$new"
ts 1 get file | cmp - content || die "the newer data directory has lost its chunks"
stop_node 1

rm -r d1
mv image d1
start "$new"
warning_raised 1 unknown_chunks
keeps_nothing() { rm -f d1/KEEP-CHUNKS && [ ! -L d1/aside-chunks ]; }
wait_for 30 keeps_nothing || fail "the link outlasts KEEP-CHUNKS"
