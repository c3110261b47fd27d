#!/usr/bin/env bash
# A page of an S3 listing reads as many entries in a large directory as in a small one.
here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=tests/system/s3/lib.sh
. "$here/../lib.sh"

start_s3_cluster 1 --partitions 16 --http "$(host 1):8001"
start_mount toy --seed "$(host 1)"
wait_for 60 python3 "$here/scanned.py" "$(s3_address 1)" || die "listings do not use the index"
python3 "$here/listing_cost.py" "$work/toy" "$(s3_address 1)" || fail "the cost of a page grows"
