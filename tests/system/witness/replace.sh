#!/usr/bin/env bash
# A dead data node and a dead witness are replaced, in both orders of the steps. Names and small files
# have two copies throughout, and overwriting a file during an outage endangers none of its old data.
# shellcheck source=tests/system/witness/common.sh
. "$(dirname "$0")/common.sh"
role_of[5]=--witness role_of[7]=--witness

destroy() {
    kill_node "$1"
    rm -r "$work/d$1" "$work"/ended-process.*
}

start_two_and_a_witness
write_or_fail large 3000
write_or_fail small 8

echo "a data node: remove, then add"
destroy 2
await_status 1 "n2 is down"
ts 1 remove n2 --force >"$work/said" 2>&1 || fail "remove n2: $(cat "$work/said")"
await_status 1 "1 of 1 data node and a witness, 1 copy"
status_says 1 "there is only one data node" >/dev/null || fail "no warning of one copy"
! status_says 1 "config copies" >/dev/null || fail "status suggests fewer copies"
is_refused 1 "the witness is on standby" 1 config copies 2
is_refused 1 "the last data node cannot leave" 1 leave
write_or_fail alone 500
write_or_fail alone-small 8
for name in small alone-small; do
    [ "$(ts 1 locate "$name" | grep -cE '^ *(owner|witness) ')" = 2 ] || fail "$name: $(ts 1 locate "$name")"
done

echo "the witness, while the ring has no majority without it"
destroy 3
start_member 5
await_status 1 "n3 does not answer.*replace n3 n5 --force"
toystore --node "$(host 1):3001" replace n3 n5 >"$work/unforced" 2>&1 &
unforced=$!
wait_for 60 grep -q "to admit n5.*with --force" "$work/unforced" || fail "replace says: $(cat "$work/unforced")"
builtin kill "$unforced"
wait "$unforced"
ts 1 replace n3 n5 --force >"$work/said" 2>&1 || fail "replace n3 n5: $(cat "$work/said")"
start_member 4
await_well

echo "the witness: replace"
destroy 5
start_member 7
await_status 1 "n5 does not answer"
is_refused 1 "n7 is a witness, and cannot replace" 1 replace n4 n7
ts 1 replace n5 n7 --force >"$work/said" 2>&1 || fail "replace n5 n7: $(cat "$work/said")"
await_well

echo "a data node: replace"
destroy 1
start_node 6 "${options[@]}" --seed "$(host 4)"
await_status 4 "n1 does not answer"
ts 4 replace n1 n6 --force >"$work/said" 2>&1 || fail "replace n1 n6: $(cat "$work/said")"
await_well 4
verify_all 7

echo "the last copy of new data is lost"
overwrite() { python3 -B "$(dirname "$0")/overwrite.py" "$@"; }
write_or_fail edited 16384
overwrite before "$m/edited" "$work/expected/edited" || fail "cannot write patches"
mkdir "$m/tree"
dd if="$work/expected/large" of="$m/tree/rewritten" bs=1M conv=fsync status=none
ln "$m/tree/rewritten" "$m/tree/link"
ts 4 snapshot intact >/dev/null || fail "snapshot"
await_well 4
kill_node 6
await_status 4 "n6 is down"
ts 4 class / --compress off >"$work/said" 2>&1 || fail "class: $(cat "$work/said")"
is_refused 1 "would lose a copy" 4 class / --rewrite
overwrite during "$m/edited" "$work/expected/edited" || fail "cannot overwrite"
head -c 3M /dev/urandom | dd of="$m/tree/rewritten" bs=1M iflag=fullblock conv=fsync status=none
echo new | dd of="$m/tree/added" conv=fsync status=none
destroy 4
start_node 6 "${options[@]}" --seed "$(host 7)"
await_status 6 "n4 does not answer"
start_mount reader --seed "$(host 6)"
overwrite after "$work/reader/edited" "$work/expected/edited" || fail "old data is lost"
verify 6 large small alone alone-small

echo "undelete passes over the lost version"
start_node 8 "${options[@]}" --seed "$(host 6)"
await_status 6 "witness on standby"
await_status 6 "lacks chunks"
await_status 6 "replace n4 n8 --force --accept-loss"
ts 6 replace n4 n8 --force --accept-loss >"$work/said" 2>&1 || fail "replace n4 n8: $(cat "$work/said")"
ts 6 snapshot damaged >/dev/null || fail "snapshot"
rm -r "$work/reader/tree"
ts 6 undelete tree 2>"$work/said" || fail "undelete: $(cat "$work/said")"
grep -q "tree/.* comes back as of .* instead" "$work/said" || fail "undelete says: $(cat "$work/said")"
ts 6 get tree/rewritten | cmp -s - "$work/expected/large" || fail "undelete has not restored the old version"
[ "$(stat -c %h "$work/reader/tree/link")" = 2 ] || fail "undelete has not restored the hard link"
[ "$(ts 6 get tree/added)" = new ] || fail "undelete has not restored the newest small file"
skip_final_check "the only copy of the overwritten blocks is destroyed"
