#!/usr/bin/env bash
# A frozen mount of release 0.3.0 holds an upgrade back through its connections, after the nodes have
# forgotten it as a member. It keeps its name in the messages.
# shellcheck source=/dev/null
. "$(dirname "$0")/common.sh"
: "${work:?}"
old=$("$(dirname "$0")/../upgrade/build_release.sh" "$BUILD" 7) || exit

TOYSTORED=$old/toystored start_node 1
wait_for 30 settled 1 1 || die "no node"
MOUNT_TOYSTORE=$old/mount.toystore start_mount o --name laptop --host "$(host 5)" --seed "$(host 1)"
stop_node 1
start_node 1
comes_to_say 0 '^toystore: laptop runs an older release'
head -c 1000000 /dev/urandom >"$work/o/file" || die "no write"
kill -STOP "${pid_of[o]:?}"
is_forgotten() { ts 1 members >"$work/members" && ! grep -q laptop "$work/members"; }
wait_for 120 is_forgotten || die "the mount is not forgotten"
ts 1 upgrade --finish 2>"$work/said" && fail "the upgrade finishes under a connected mount"
[ "$(grep -c 'runs an older release' "$work/said")" = 1 ] || fail "--finish says: $(cat "$work/said")"
has_said 'laptop runs an older release'
comes_to_say 0 'laptop runs an older release'
umount -l "$work/o"
kill_node o
wait_for 30 ts 1 upgrade --finish || fail "the upgrade does not finish"
exit 0
