#!/usr/bin/env bash
# A page of an S3 listing reads as many entries in a large directory as in a small one.
here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=tests/system/s3/lib.sh
. "$here/../lib.sh"

start_s3_cluster 1 --partitions 16 --http "$(host 1):8001"
start_mount toy --seed "$(host 1)"
wait_for 60 python3 "$here/scanned.py" "$(s3_address 1)" || die "listings do not use the index"
python3 "$here/listing_cost.py" "$work/toy" "$(s3_address 1)" || fail "the cost of a page grows"

# A row of the index and a record for each key, which the database also reads ahead, with up to 256 more. A prefetch
# would add the bucket's 600 entries.
rows() { od -An -t u8 "$work/rows"; }
umount "$work/toy"
stop_node 1
head -c 8 /dev/zero >"$work/rows"
LD_PRELOAD=$BUILD/tests/bench/libcount_rows.so ROWS_FILE=$work/rows \
    ASAN_OPTIONS=${ASAN_OPTIONS:-}:verify_asan_link_order=0 start_s3_node 1 --handoff-interval 60000
wait_for 60 s3 1 GET '/bucket-40-0?max-keys=1' >/dev/null || die "node 1 does not come back"
before=$(rows)
s3 1 GET '/bucket-200-0?max-keys=150' | grep -q '<Key>a-0149</Key>' || fail "no page after the restart"
read_rows=$(($(rows) - before))
((read_rows >= 300 && read_rows < 750)) || fail "a page of 150 keys reads $read_rows rows"
