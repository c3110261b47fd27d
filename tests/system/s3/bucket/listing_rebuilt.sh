#!/usr/bin/env bash
# A table of the listing index is corrupt. Whether the running node rebuilds the index, or a start
# after a kill repairs it, no listing lacks a key or shows a deleted one, and the sorted index returns.
here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=tests/system/s3/lib.sh
. "$here/../lib.sh"

start() {
    start_s3_node 1 --partitions 16 --http "$(host 1):8001"
    wait_for 60 settled 1 1 || die "node 1 does not come up"
}

# Corrupts the first half of each table of the index.
damage() {
    local table size at
    grep -la 'column\.family\.id.*listing' "$work"/d1/db/*.sst | while read -r table; do
        size=$(stat -c %s "$table")
        for ((at = 0; at < size / 2; at += 1000)); do
            printf 'flipped!' | dd of="$table" bs=1 seek="$at" conv=notrunc status=none
        done
    done
}

# An error is no wrong listing.
lists_all() {
    local answer
    answer=$(s3 1 GET '/bucket?list-type=2') || return 1
    [ "$(grep -o '<Key>[0-9]*' <<<"$answer" | tr -dc '0-9\n')" = "$(seq 1000 2 2599)" ] ||
        die "the listing has $(grep -o '<Key>' <<<"$answer" | wc -l) keys instead of 800"
}

has_index() { lists_all && python3 "$here/scanned.py" "$(s3_address 1)" && lists_all; }

start
use_new_key admin
start_mount m --seed "$(host 1)"
mkdir "$work/m/bucket"
(cd "$work/m/bucket" && touch {1000..2599} && sync . && rm {1001..2599..2}) || die "cannot write the files"
umount "$work/m"
for _ in 1 2; do # moves the rows from the log to a table
    stop_node 1
    start
done
wait_for 20 has_index || die "the listings do not use the index"
stop_node 1
cp -a "$work/d1" "$work/saved"

for ending in stop_node kill_node; do
    rm -r "$work/d1" "$work/n1.log"
    cp -a "$work/saved" "$work/d1"
    damage
    start
    ts 1 ls bucket >/dev/null 2>&1 &
    wait_for 20 grep -q 'rebuilding it from the records' "$work/n1.log" || die "the corruption is not noticed"
    [ $ending = kill_node ] || wait_for 60 has_index || fail "the running node does not rebuild the index"
    $ending 1
    start
    wait_for 60 has_index || fail "the index is missing after $ending"
    stop_node 1
done
