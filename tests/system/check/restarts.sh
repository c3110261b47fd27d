#!/usr/bin/env bash
# A check goes on from its checkpoint after kill -9 of its node or of its command, and a repair is
# joined by the next command.
# shellcheck source=tests/system/check/common.sh
. "$(dirname "$0")/common.sh"

count=20000
options=(--partitions 16 --handoff-interval 20)
start_cluster 1 "${options[@]}"
python3 - "$(host 1)" $count "$(dirname "$0")/../lib" <<'PYTHON' || die "cannot fill the store"
import socket, sys
sys.dont_write_bytecode = True
sys.path.insert(0, sys.argv[3])
from register_load import pack, unpack
with socket.create_connection((sys.argv[1], 3001), 60) as link:
    replies = link.makefile('rb')
    for first in range(0, int(sys.argv[2]), 100):
        link.sendall(b''.join(pack([0, n, 'CoordinatePut', [f'file-{n}', b'x']]) for n in range(first, first + 100)))
        assert all(unpack(replies)[2] is None for _ in range(100))
PYTHON
random_file lost 2000000
skip_final_check "a chunk is deleted on purpose"
forge chunk lost

has_checkpoint() { [ -s "$work/d1/check-1.checkpoint" ]; }
has_no_files() { ! compgen -G "$work/d1/check-*" >/dev/null; }
continued() { grep -c 'continuing an interrupted check' "$work/n1.log"; }
begin_check() {
    toystore --node "$(host 1)" check --json >"$work/check.json" 2>"$work/check.err" &
    command=$!
    wait_for 60 has_checkpoint || die "the check stores no checkpoint"
}
expect_whole_result() {
    expect_result '(complete, files, lost)' "(True, $((count + 1)), 1)"
    wait_for 10 has_no_files || fail "a reported check leaves its files"
}

begin_check
kill -9 "$command"
wait "$command" 2>/dev/null
run_check 1 1
grep -q 'continuing the interrupted check' "$work/check.err" || fail "the second command starts anew"
expect_whole_result

begin_check
kill -STOP "$command" # it waits for a node for as long as it has run
kill_node 1
start_node 1 "${options[@]}"
wait_for 60 settled 1 1 || die "the node does not return"
kill -CONT "$command"
wait "$command"
[ $? = 1 ] || fail "the check does not outlast its node: $(cat "$work/check.json" "$work/check.err")"
[ "$(continued)" = 2 ] || fail "the restarted node starts anew"
expect_whole_result

toystore --node "$(host 1)" repair >/dev/null 2>&1 &
command=$!
wait_for 120 has_checkpoint || die "the repair does not get to its check"
kill -9 "$command"
wait "$command" 2>/dev/null
ts 1 repair >/dev/null 2>"$work/said"
grep -q 'n1 continues the interrupted repair' "$work/said" || fail "the repair starts anew: $(cat "$work/said")"
grep -q 'lost: lost' "$work/said" || fail "the repair misses the lost file: $(cat "$work/said")"
ts 1 repair >/dev/null 2>"$work/said"
! grep -q 'continu' "$work/said" || fail "a reported repair is continued: $(cat "$work/said")"
