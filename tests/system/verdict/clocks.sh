#!/usr/bin/env bash
# A node whose clock is ahead, and a mount whose clock is behind: status names both and exits with 0,
# and toystore clock lists the offsets.
# shellcheck source=/dev/null
. "$(dirname "$0")/common.sh"
: "${work:?}"
faults=$BUILD/tests/system/libfaults.so
echo 0 | tee "$work/node_clock" >"$work/mount_clock"

start_cluster 2
FAULTS_CLOCK=$work/node_clock LD_PRELOAD=$faults start_node 3 --http "$(host 3):8001"
FAULTS_CLOCK=$work/mount_clock LD_PRELOAD=$faults start_mount m --name laptop --seed "$(host 1)"
wait_for 30 settled 3 3 || die "node 3 is not in the layout"
comes_to_say 0 'all is well'
[ "$(ts 1 clock | wc -l)" = 1 ] || fail "right clocks add lines to a pipe: $(ts 1 clock)"
script -qec "toystore --node $(host 1) clock" /dev/null </dev/null | grep '^laptop  ' || fail "a terminal lacks the offsets"

echo 10800 >"$work/node_clock"
echo -3600 >"$work/mount_clock"
comes_to_say 0 'the clock of n3 .* is 3 h 0 min ahead'
has_said 'the clock of laptop .* is 1 h 0 min behind'
come_to_agree "advisory 1 clock_wrong:laptop clock_wrong:n3" 3
ts 3 clock | grep -x 'n3  *3 h 0 min ahead (wrong)' || fail "toystore clock: $(ts 3 clock)"
ts 1 clock --json | python3 -c '
import json, sys
hours = {one["name"]: (round(one["offset_ms"] / 3600e3), one["wrong"]) for one in json.load(sys.stdin)["members"]}
assert hours == {"n1": (0, False), "n2": (0, False), "n3": (3, True), "laptop": (-1, True)}, hours' || fail "the JSON"

echo 0 | tee "$work/node_clock" >"$work/mount_clock"
warning_ended 1 clock_wrong
exit 0
