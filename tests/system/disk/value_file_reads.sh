#!/usr/bin/env bash
# Before protocol version 5, chunks are value files. A bad sector in one is repaired and reported,
# and a read that hangs does not block the node.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
export FAULTS_FILE=$work/fault TOYSTORED=$BUILD/tests/system/toystored_old
start_node 1
wait_for 20 settled 1 1 || die "node 1 does not come up"
FAULTS_DIRECTORY=$work/d2 LD_PRELOAD=$BUILD/tests/system/libfaults.so start_node 2
start_node 3
for i in 1 2 3; do wait_for 30 settled "$i" 3 || die "node $i is not in the layout"; done

head -c 100000 /dev/urandom >"$work/value"
ts 1 put file <"$work/value" || die "put: status $?"
has_copy() { find "$work/d2/values" -type f | grep .; }
wait_for 20 has_copy || die "node 2 has no copy"
bad=$(has_copy)

echo "read 5 ${bad##*/}" >"$FAULTS_FILE"
out=$(ts 1 repair 2>&1) || fail "repair fails although only older nodes prevent its check: $out"
grep -q 'check of the files was skipped.*older version' <<<"$out" || fail "repair does not say what it skips: $out"
grep -q '^n2: .* 1 damaged' <<<"$out" || fail "repair does not report the bad sector: $out"
wait_for 30 test ! -e "$bad" || fail "the unreadable file is not replaced"
has_copy >/dev/null || fail "node 2 has no new copy"

# Node 2 reads its own copy first, and hangs there.
echo "hang 1 /values/" >"$FAULTS_FILE"
ts 2 get file | cmp -s - "$work/value" || fail "a hung read fails the get"
ts 2 put small value || fail "a hung read blocks a put"
rm "$FAULTS_FILE"
stop_node 2 || fail "node 2 stops with status $?"
