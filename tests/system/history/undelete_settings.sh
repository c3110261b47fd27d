#!/usr/bin/env bash
# undelete restores the quotas, classes and S3 settings of the directories that it creates, and names missing versions.
# shellcheck source=tests/system/trees/lib.sh
. "$(dirname "$0")/../trees/lib.sh"
start_s3_cluster 1 --partitions 16
says 0 "" config retention none
settings() {
    local directory
    for directory in team team/project; do
        toystore quota $directory | awk '{ print $2, $4, $5 }'
    done
    for directory in team/project team/scratch; do toystore class $directory; done
}
uses() { [ "$(toystore --json quota "$1" | json_number bytes_used)" -ge "$2" ]; }

echo "quotas that are exceeded, and classes"
grow team/project 2 5 40000
says 0 "" put team/scratch/inner/file text
says 0 "" quota team 1G
says 0 "" quota team/project 100K 3
says 0 "" class team/project --compress off
says 0 "" class team/scratch --snapshots off
settings >"$work/settings"
says 0 "" snapshot whole
start_mount m --seed "$(host 1)"
rm -r "$work/m/team"
says 0 "" undelete team/project
says 0 "" undelete --missing team --at whole
settings | diff - "$work/settings" || fail "the settings differ"
wait_for 30 uses team/project 400000 || fail "the restored quota has not counted its files"
says 0 "" put team/project2 text
refuses() { ! touch "$work/m/team/project/$EPOCHREALTIME" 2>/dev/null; }
wait_for 30 refuses || fail "the restored quota is not enforced"
ln "$work/m/team/project2" "$work/m/team/scratch/inner/link" 2>/dev/null && fail "team/scratch/inner has snapshots on"

echo "the undo of rm -r, after the tree is freed and while it is in the trash"
for options in -r "-r --no-wait"; do
    # shellcheck disable=SC2086
    undo=$(toystore rm $options team 2>&1 | grep -o 'toystore undelete .*') || die "no undo"
    eval "$undo" || fail "the undo of rm $options exits with $?"
    wait_for 240 trash_is_empty || fail "the trash is not emptied"
    settings | diff - "$work/settings" || fail "the settings differ after the undo of rm $options"
done

echo "an existing directory keeps its own"
says 0 "" snapshot named
says 0 "" quota team 2G
mv "$work/m/team/project" "$work/m/renamed"
says 0 "" undelete --missing team --at named
says 0 $((2 << 30)) quota team
says 0 $((100 << 10)) quota renamed
says 0 $((100 << 10)) quota team/project
says 0 off class team/project

echo "a bucket"
echo body >"$work/body"
echo '<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>' >"$work/versioning"
s3 1 PUT /bucket >/dev/null && s3 1 PUT '/bucket?versioning' "@$work/versioning" >/dev/null || die "no bucket"
says 0 "" snapshot empty
mv "$work/m/bucket" "$work/m/aside"
says 0 "" undelete --at empty bucket
s3 1 GET '/bucket?versioning' | grep -q Enabled || fail "the bucket has lost its versioning"
s3 1 PUT /bucket/key "@$work/body" >/dev/null || die "no version"
says 0 "" snapshot versions
version=$(s3 1 GET '/bucket?versions' | grep -oP '<VersionId>\K[^<]+' | tail -n 1)
s3 1 DELETE "/bucket/key?versionId=$version" >/dev/null && s3 1 DELETE /bucket >/dev/null || die "the bucket stays"
says 1 "versions and object locks of 1 key were not restored" undelete --at versions bucket
prints body get bucket/key
says 0 "" backup --at versions "$work/bucket.tar" bucket
says 0 "" restore "$work/bucket.tar" bucket
[ "$(s3 1 GET "/bucket/key?versionId=$version")" = body ] || fail "the advice does not restore the version"
