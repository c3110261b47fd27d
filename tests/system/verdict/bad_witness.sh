#!/usr/bin/env bash
# The disk of a running witness fails or fills up. The commands that status suggests lead back to a
# healthy cluster, and one that cannot work names the witness.
# shellcheck source=/dev/null
. "$(dirname "$0")/common.sh"
: "${work:?}"
export FAULTS_FILE=$work/fault

start_faulty_witness() {
    FAULTS_DIRECTORY=$work/d$1 LD_PRELOAD=$BUILD/tests/system/libfaults.so start_node "$1" --witness
}
# paste_command KIND [NEW]: runs the command in the remedy of that warning, with NEW for its placeholder.
paste_command() {
    local command
    command=$(warning_field 1 "$1" remedy | grep -o 'toystore --node [^)]*') || die "$1 suggests no command"
    eval "${command/NEW/${2:-}}" || fail "the remedy of $1 fails: $command"
}
write_until() { ts 1 put "file$RANDOM" text && "$@"; }
fail_writes() { # ERRNO
    echo "write $1" >"$FAULTS_FILE"
    wait_for 60 write_until has_remedy 1 disk_failing || die "no warning of the disk"
}

start_cluster 2 --partitions 16
start_faulty_witness 3
wait_for 30 settled 3 3 || die "the witness does not join"
comes_to_say 0 'all is well'

echo "its disk fails, so it cannot store the layout without it"
fail_writes 5
mkdir "$work/d4"
mount -t tmpfs -o size=160m tmpfs "$work/d4" || die "no tmpfs"
start_node 4 --witness
paste_command disk_failing n4
comes_to_say 1 'n3 .* has left the ring.*stop that node'
kill_node 3
rm -r "$FAULTS_FILE" "$work/d3" "$work"/ended-process.*
warning_raised 1 member_waited_for
paste_command member_waited_for
comes_to_say 0 'all is well'

echo "it is full"
fallocate -l "$(($(df -k --output=avail "$work/d4" | tail -n 1) - 2048))K" "$work/d4/filler"
comes_to_say 1 'the witness n4 is full'
start_faulty_witness 5
paste_command witness_full n5
comes_to_say 0 'n4 .* has left the ring and stores nothing.*stop that node'
stop_node 4
comes_to_say 0 'all is well'

echo "it takes no write while a data node is down"
fail_writes 28
kill_node 2
start_node 6
is_listed() { ts 1 members | grep -qw n6; }
wait_for 30 is_listed || die "n6 does not start"
ts 1 replace n2 n6 --force --wait 2 2>"$work/said" && fail "n6 has joined without a majority"
tail -n 1 "$work/said" | grep "n6 is running, but has not joined the ring: n5 " || fail "replace says: $(cat "$work/said")"
skip_final_check "the witness takes no write"
