#!/usr/bin/env bash
# Opens the sample of protocol version 7: two data nodes and a witness. It has S3 versions and delete markers, object
# locks until 2099, lifecycle rules, stored checksums, limited access keys, a chain of backups with versions, a backup
# of locked versions, and a mirror of a versioned bucket.
# shellcheck source=tests/system/upgrade/sample.sh
. "$(dirname "$0")/sample.sh"
# shellcheck source=tests/system/upgrade/witness_sample.sh
. "$(dirname "$0")/witness_sample.sh"

lifecycle_of() { s3 1 GET "/$1?lifecycle"; }

open_sample format-6
check_contents 1 sums versions suspended vault versions-mirror
for words in "values log" "values diff released" "values key ls" "values du versions" \
    "types members" "types check" "types clock" "types ring"; do
    # shellcheck disable=SC2086
    wait_for 60 prints $words || fail "the output differs: $words"
done
ts 1 --json members | grep -q '"name": "n3"[^}]*"role": "witness"' || fail "node 3 is no longer a witness"
ts 1 --json clock | grep -q '"in_use": true' || fail "the trusted clock is gone"
ts 1 --json quota | grep -q '"path": "versions", "bytes": 52428800' || fail "the quota is gone"
check_interfaces
expect_health

# Each data node has all data, which the other one would otherwise make up for.
for i in 1 2; do
    end_mount
    stop_node $((3 - i)) || fail "node $((3 - i)) ends with status $?"
    mount_through $i
    check_contents $i sums versions vault
    start_member $((3 - i))
    wait_for 60 settled $((3 - i)) 3 || die "node $((3 - i)) does not return"
    expect_health
done

ts 1 restore "$data/vault.tar" vault-restored || fail "the archive of the locked bucket does not restore"
check_copy vault-restored "$directory/bucket-vault.json"
buckets 1 limits vault vault-restored || fail "a lock or an access key has other limits"

backups=$data/backups
ts 1 restore --check "$backups" || fail "the chain of backups is not intact"
ts 1 restore "$backups" whole --settings --lifecycle || fail "the chain of backups does not restore"
check_copy whole "$directory/bucket-versions.json"
rules=$(lifecycle_of versions) && [ "$(lifecycle_of whole)" = "$rules" ] || fail "the lifecycle rules are not restored"
ts 1 backup --check "$backups/index" | cmp - "$directory/cluster-id.txt" || fail "the index is not this cluster's"

echo later >"$work/later"
s3 1 PUT /versions/report "@$work/later" && s3 1 DELETE /versions/shared/parts || fail "versioning does not continue"
buckets 1 record versions >"$work/later.json" || fail "the changed bucket cannot be read"
ts 1 backup "$backups/3.tar" versions --index "$backups/index" || fail "the chain of backups does not continue"
! grep -qa 'unchanged: from S3' "$backups/3.tar" || fail "the third backup is not incremental"
ts 1 restore "$backups/3.tar" whole || fail "the third archive does not continue the restore"
check_copy whole "$work/later.json"
ts 1 mirror versions --state "$data/versions.mirror" -- toystore --node "$(host 2)" receive versions-mirror ||
    fail "the mirror does not continue"
check_copy versions-mirror "$work/later.json"

start_node 7 --seed "$(host 7)" --partitions 32
wait_for 60 ts 7 put versions/other x || die "no second cluster"
! ts 7 backup --check "$backups/index" 2>/dev/null || fail "another cluster accepts the index"

wait_for 60 ts 1 check || fail "check finds damage"
ts 1 losses || fail "a loss is recorded"
end_mount
