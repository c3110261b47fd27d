#!/usr/bin/env bash
# Nodes and mounts of root are the last choice of the out-of-memory killer, unless an administrator has set a score.
. "$(dirname "$0")/../handover/common.sh"
. "$(dirname "$0")/../lib/oom_score.sh"
grep -qx OOMScoreAdjust=-900 "$here/../../../fs/service/toystored.service" || fail "the service has no score"

within=([1]=$(with_score 0) [2]=$(with_score 50) ['usual']=$(with_score 0) ['chosen']=$(with_score -100))
start_cluster 2
expect_scores 1 -900
expect_scores 2 50

start_mount usual --seed "$(host 1)"
expect_scores usual -900 -900
hand_over usual || fail "the handover"
expect_scores usual -900 -900 -900
for score in -300 0; do
    set_score "$(worker_of usual)" $score
    hand_over usual || fail "the handover"
    expect_scores usual -900 $score $score
done

start_mount chosen --seed "$(host 1)"
hand_over chosen || fail "the handover"
expect_scores chosen -100 -100 -100

# Without the capability, and without the library that stands in for it.
# shellcheck disable=SC2034 # lib.sh reads it
oom_shift=0 within['limited']="choom -n 0 -- setpriv --bounding-set -sys_resource"
start_mount limited --seed "$(host 1)"
hand_over limited || fail "the handover"
expect_scores limited 0 0 0
