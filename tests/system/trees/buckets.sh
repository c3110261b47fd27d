#!/usr/bin/env bash
# rm -r refuses a bucket with versions, and removes one without.
# shellcheck source=tests/system/trees/lib.sh
. "$(dirname "$0")/lib.sh"
start_s3_cluster 1 --partitions 16
echo locked >"$work/body"
s3 1 PUT /locked x-amz-bucket-object-lock-enabled:true >/dev/null || die "no bucket"
s3 1 PUT /locked/a/key x-amz-object-lock-legal-hold:ON "@$work/body" >/dev/null || die "no version"
version=$(s3 1 GET '/locked?versions' | grep -oP '<VersionId>\K[^<]+' | tail -n 1)
is_readable() { [ "$(s3 1 GET "/locked/a/key?versionId=$version")" = locked ]; }

says 1 "has object versions" rm -r locked
is_readable || fail "the version is lost"
says 0 "removed" rm -r locked/a
is_readable || fail "the version has gone with its visible file"
says 1 "has object versions" rm -r --no-snapshot locked

s3 1 PUT /plain >/dev/null && s3 1 PUT /plain/a/key "@$work/body" >/dev/null || die "no plain bucket"
says 0 "" cp -r plain twin
[ "$(s3 1 GET /twin/a/key)" = locked ] || fail "the copy of a bucket"
says 0 "removed" rm -r plain
s3 1 GET / | grep '<Name>plain' && fail "the bucket is still listed"
ends_clean "in the end"
