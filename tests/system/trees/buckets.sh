#!/usr/bin/env bash
# rm -r refuses a bucket with versions at any depth, and removes one without. A reaper gives such a bucket a name again.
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

# ---- a restored bucket, below the tree ----
start_mount m --seed "$(host 1)"
m=$work/m
toystore backup "$work/all.tar" 2>"$work/backup.log" || die "no backup"
restore() { toystore restore "$work/all.tar" "$1" 2>"$work/restore.log" || die "no restore"; }
serves() { # PATH: the bucket there has the version
    mv "$1" "$m/served" && [ "$(s3 1 GET "/served/a/key?versionId=$version")" = locked ] && mv "$m/served" "$m/bucket$((++served))"
}
served=0
restore outer/restored
says 1 "contains the S3 bucket outer/restored/locked" rm -r outer
says 1 "contains the S3 bucket outer/restored/locked" rm -r --no-wait --no-snapshot outer
says 0 "" put beside/file text
says 0 "removed" rm -r beside

# The bucket enters the tree after the last check.
for option in "" --no-wait; do
    restore late
    mkdir -p "$m/doomed/inner"
    hook "mv $m/late $m/doomed/inner/" '*/trash'
    if [ -z "$option" ]; then
        says 1 "and is now lost+found/locked." --node "$relay" rm -r doomed
    else
        says 0 "removed" --node "$relay" rm -r --no-wait doomed
    fi
    wait_for 120 trash_is_empty || die "rm -r $option: the trash is not emptied"
    [ "$(stat -c %a "$m/lost+found")" = 700 ] || fail "lost+found is not private"
    serves "$m"/lost+found/locked.* || fail "rm -r $option has lost the version"
done

s3 1 PUT /plain >/dev/null && s3 1 PUT /plain/a/key "@$work/body" >/dev/null || die "no plain bucket"
says 0 "" cp -r plain twin
[ "$(s3 1 GET /twin/a/key)" = locked ] || fail "the copy of a bucket"
says 0 "removed" rm -r plain
s3 1 GET / | grep '<Name>plain' && fail "the bucket is still listed"
ends_clean "in the end"
