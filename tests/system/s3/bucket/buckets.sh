#!/usr/bin/env bash
# S3 buckets and their settings: public reading, CORS and tags; and uploads from HTML forms.
here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=tests/system/s3/lib.sh
. "$here/../lib.sh"

start_s3_cluster 2
start_mount toy --seed "$(host 1)"
ts 1 --json key add inside --below site/inside >"$work/inside.json" || die "key add fails"
ts 1 --json key add reader --below site --read-only >"$work/reader.json" || die "key add fails"
python3 "$here/buckets.py" "$work" "$(s3_address 1)" "$(s3_address 2)" || fail "buckets"
python3 "$here/forms.py" "$work" "$(s3_address 1)" || fail "forms"
