#!/usr/bin/env bash
# A mount of release 0.3.0 sleeps through an upgrade, and is refused when it wakes: status names its machine.
# shellcheck source=/dev/null
. "$(dirname "$0")/common.sh"
: "${work:?}"
old=$("$(dirname "$0")/../upgrade/build_release.sh" "$BUILD" 7) || exit

TOYSTORED=$old/toystored start_node 1
wait_for 30 settled 1 1 || die "no node"
MOUNT_TOYSTORE=$old/mount.toystore start_mount o --name laptop --host "$(host 5)" --seed "$(host 1)"
kill -STOP "${pid_of[o]:?}"
stop_node 1
start_node 1
is_upgraded() { ts 1 upgrade --json | grep -q '"state": "complete"'; }
wait_for 60 is_upgraded || die "the upgrade waits for the mount"
kill -CONT "${pid_of[o]}"
comes_to_say 0 "at $(host 5) runs a release that is too old for this cluster.*unmount and mount again"
[ "$(grep -c 'too old' "$work/said")" = 1 ] || fail "the mount is named several times"
umount -l "$work/o"
kill_node o
warning_ended 1 member_refused
exit 0
