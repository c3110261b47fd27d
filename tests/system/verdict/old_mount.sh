#!/usr/bin/env bash
# A mount of release 0.2.0, which cannot hand over, holds an upgrade back: status names it, and exits with 0.
# shellcheck source=/dev/null
. "$(dirname "$0")/common.sh"
: "${work:?}"
old=$("$(dirname "$0")/../upgrade/build_release.sh" "$BUILD" 6) || exit

TOYSTORED=$old/toystored start_node 1
wait_for 30 settled 1 1 || die "no node"
MOUNT_TOYSTORE=$old/mount.toystore start_mount o --name old-mount --seed "$(host 1)"
stop_node 1
start_node 1 --http "$(host 1):8001"
comes_to_say 0 '^toystore: old-mount runs an older release, so the cluster cannot activate.*needs one last unmount'
mount.toystore none "$work/o" -o remount,restart 2>&1 | grep -q 'unmount it one last time' || fail "a handover is not refused"
come_to_agree "advisory 0 upgrade_waits:old-mount" 1
warning_raised 1 upgrade_waits
warning_field 1 upgrade_waits remedy | grep "each node" && fail "status advises restarting nodes"
umount "$work/o"
warning_ended 1 upgrade_waits
comes_to_say 0 'all is well'
exit 0
