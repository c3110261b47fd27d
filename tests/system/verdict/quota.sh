#!/usr/bin/env bash
# A quota that is used up is an advisory warning, in the command, the route and the metrics.
# shellcheck source=/dev/null
. "$(dirname "$0")/common.sh"
: "${work:?}"

start_node 1 --http "$(host 1):8001"
wait_for 30 settled 1 1 || die "no node"
start_node 2
wait_for 30 settled 2 2 || die "node 2 is not in the layout"
start_mount m --name laptop --seed "$(host 1)"
mkdir "$work/m/team" "$work/m/other"
{ ts 1 quota team 1M && ts 1 quota other 1G; } || die "no quotas"
comes_to_say 0 'all is well'
curl -sf "http://$(host 1):8001/.toystore/cluster" | grep -qF "\"mount_point\": \"$work/m\"" || fail "no mount point"

head -c 1100000 /dev/urandom | ts 1 put team/large || die "no file"
warning_raised 1 quota_used_up
says 0 'the quota of team/ is used up, with 105 % of its bytes' || fail "status"
come_to_agree "advisory 0/1 quota_used_up:" 1
ts 1 quota team 2M
warning_ended 1 quota_used_up

ts 1 quota team 2M 1
comes_to_say 0 'the quota of team/ is used up, with 100 % of its files'
rm "$work/m/team/large"
comes_to_say 0 'all is well'
exit 0
