#!/usr/bin/env bash
# No setting that is plausibly mistyped is taken in silence. mistyped_settings.py has the table for toystore(1), and the unit test
# `mistyped` that for nodes and mounts. A value that worked in a release gets a warning, and still works.
# shellcheck source=tests/system/lib.sh disable=SC2088
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/system/cli/expect.sh
. "$(dirname "$0")/expect.sh"
cd "$work" || die "no directory"

printf 'data = ~/node\nwitness = off\n' >node.conf
toystored --config node.conf >n1.log 2>&1 &
pid_of[1]=$!
wait_for 30 toystore status || die "the node does not come up"
grep -q 'warning: --data "~/node": ~ is an ordinary character' n1.log || fail "no warning of ~"
[ -e "./~/node/FORMAT" ] || fail "the data directory has moved"
[[ $(toystored --witness off 2>&1) = *"write --witness=off"* ]] || fail "toystored --witness off"
mkdir m
said=$(mount.toystore none m -f -o zone=off,strict-quorum=on 2>&1) || fail "mount -f: $said"
[[ $said = 'mount.toystore: warning: --zone "off"'* ]] || fail "a mount does not warn: $said"

(umask 077 && toystore secret >"$work/secret")
{ toystore put d/f v && toystore snapshot first && toystore backup d.tar d; } >/dev/null || die "no files"
python3 -B "$system_tests/cli/mistyped_settings.py" "$system_tests/../.." || fail "the table"

says 0 'quota "10": a number without a unit means bytes, so this is 10 B' quota d 10
[ "$(toystore quota d --json | json_number bytes)" = 10 ] || fail "the quota is not set"
[ -z "$(toystore quota d 1048576 2>&1)$(toystore quota d 10B 2>&1)" ] || fail "a warning of an exact size"
says 2 '"none" to remove' quota d off
says 0 "use toystore config history" snapshot off
says 0 "not a directory" key add list --below d,e
says 0 "--settings takes no value, so it is on" restore d.tar --settings off
says 0 '--only "x": this is ignored' restore d.tar again --only x --only f
[[ $(mount.toystore m --store memory --root '~/d' 2>&1) = *'~/d'* ]] || fail "a root that does not exist"
says 2 'Did you mean "restore"?' import
