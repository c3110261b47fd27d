#!/usr/bin/env bash
# status --wait outlasts a warning whose cause ends just after the command has begun.
# shellcheck source=/dev/null
. "$(dirname "$0")/common.sh"
: "${work:?}"

mkdir "$work/d2"
mount -t tmpfs -o size=400m tmpfs "$work/d2" || die "no tmpfs"
start_node 1
wait_for 30 settled 1 1 || die "no node"
keep_no_snapshots "$(host 1)"
start_node 2
wait_for 30 settled 2 2 || die "node 2 is not in the layout"
comes_to_say 0 'all is well'
fallocate -l "$(($(df -B1 --output=avail "$work/d2" | tail -n 1) - 1000000))" "$work/d2/filler" || die "the disk is not full"
comes_to_say 1 'the disk of n2 is full'

ts 1 status --wait 60 >/dev/null 2>"$work/err" &
waiter=$!
# The notice appears only if the command has seen the warning, and goes on waiting.
wait_for 10 grep -q 'waiting.*is full' "$work/err" || fail "status does not wait: $(cat "$work/err")"
mount -o remount,size=2g "$work/d2" || die "the disk is not enlarged"
wait "$waiter" || fail "status gives up: $(cat "$work/err")"
exit 0
