#!/usr/bin/env bash
# A server's disk proves that its data directory was set back, but the only member that knows the later writes is down.
# The two servers go on. If the witness returns, both histories are kept. If it does not, the server keeps the chunks of
# the later writes, and records their loss.
# shellcheck source=tests/system/witness/common.sh
. "$(dirname "$0")/common.sh"

start_server() { start_member "$1" --disk "$work/hdd$1" --expect 3; }
put() {
    head -c 1M /dev/urandom >"$work/expected/$1"
    wait_for 60 sh -c "toystore --node $(host 1):3001 put $1 <$work/expected/$1" || die "cannot write $1"
}
serve_after_rollback() { # NAME
    stop_node 2
    stop_node 1
    cp -a "$work/d1" "$work/image"
    start_server 1
    put "$1.before"
    stop_node 1
    stop_node 3
    rm -r "$work/d1"
    mv "$work/image" "$work/d1"
    start_server 1
    start_server 2
    put "$1.after"
}

start_server 1
start_server 2
start_member 3 --expect 3
await_well

serve_after_rollback merged
start_member 3 --expect 3
wait_for 90 is_well_once_acknowledged 1 || die "not all is well after the merge"
verify_all 2

serve_after_rollback lost
ts 1 remove n3 --force >"$work/said" 2>&1 || die "the witness cannot be removed: $(cat "$work/said")"
warning_raised 1 unknown_chunks
wait_for 30 lists_loss 1 "outdated.*older than its disks" || fail "no loss is recorded"
verify 2 lost.after
