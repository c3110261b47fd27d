#!/usr/bin/env bash
# A listing fails if it cannot read one of its objects. Omitting the key would make a client that
# mirrors the bucket delete its own good copy.
# shellcheck source=tests/system/s3/lib.sh
. "$(dirname "$0")/../lib.sh"

start_node 1 --partitions 16
wait_for 20 settled 1 1 || die "node 1 does not come up"
for n in {10..49}; do
    head -c 3000 /dev/urandom | ts 1 put "bucket/f$n" || die "put f$n"
done
stop_node 1
for _ in 1 2; do # moves the records from the log to a table
    start_node 1
    wait_for 20 settled 1 1 || die "node 1 does not come back"
    stop_node 1
done
table=$(stat -c '%s %n' "$work"/d1/db/*.sst | sort -n | sed -n '$s/^[0-9]* //p')
for at in 30000 50000 70000; do
    printf flipped | dd of="$table" bs=1 seek=$at conv=notrunc status=none
done
start_s3_node 1
wait_for 20 settled 1 1 || die "node 1 does not come back from a corrupt table"
use_new_key admin

corrupt=()
for n in {10..49}; do
    ts 1 get "bucket/f$n" >/dev/null 2>&1 || corrupt+=("f$n")
done
[[ ${#corrupt[@]} -gt 0 && ${#corrupt[@]} -lt 40 ]] || die "${#corrupt[@]} of 40 files are corrupt"
answer=$(s3 1 GET '/bucket?list-type=2')
[[ $answer == 50[03]* ]] || fail "a listing with corrupt files: $answer"

for name in "${corrupt[@]}"; do
    ts 1 rm "bucket/$name" || fail "rm $name"
done
s3 1 GET '/bucket?list-type=2' | grep -qF "<KeyCount>$((40 - ${#corrupt[@]}))<" || fail "the other files are not listed"
