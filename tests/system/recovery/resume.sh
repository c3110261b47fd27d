#!/usr/bin/env bash
# A node loses power while another is down. The command that status suggests ends the wait, and removes no node.
# shellcheck source=tests/system/recovery/common.sh
. "$(dirname "$0")/common.sh"

start_cluster 3 --partitions 32
stop_node 2
ts 1 put key text || die "two nodes cannot put"
ts 1 resume && die "a node that does not wait resumes"
crash 3
start_node 3
wait_for 30 status_says 1 "toystore --node [^ ]* resume" || die "status does not offer to resume"
reads 1 key text && die "the cluster serves, although the crashed node has not recovered"
read -ra command < <(ts 1 status 2>&1 | grep -o "toystore --node [^ ]* resume")
"${command[@]}" || die "the suggested command fails"
reads 1 key text || fail "the cluster does not serve after the command"
ts 1 log | grep -q "to resume without" || fail "the log lacks the command"
start_node 2
wait_for 60 ts 2 status || fail "the absent node does not return, or a loss is reported"
