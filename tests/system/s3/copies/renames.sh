#!/usr/bin/env bash
# A bucket with versions stays at the top level and keeps them under any name, and a bucket with
# object lock cannot lose its name without a warning.
# shellcheck source=tests/system/s3/lib.sh
. "$(dirname "$0")/../lib.sh"

start_s3_cluster 1 --partitions 16
start_mount m --seed "$(host 1)"
cd "$work/m" || die "no mount"
echo '<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>' >"$work/enabled"

request() { s3 1 "$@" >"$work/answer" || die "$*: $(cat "$work/answer")"; }
make_locked() { request PUT "/$1" x-amz-bucket-object-lock-enabled:true; }
enable_versioning() { request PUT "/$1?versioning" "@$work/enabled"; }
# rename FROM TO [FLAGS]: prints the errno, if any. The flag 2 is RENAME_EXCHANGE.
rename() {
    python3 -c '
import ctypes, errno, os, sys
if ctypes.CDLL(None, use_errno=True).renameat2(-100, os.fsencode(sys.argv[1]), -100, os.fsencode(sys.argv[2]), int(sys.argv[3])):
    print(errno.errorcode[ctypes.get_errno()])' "$1" "$2" "${3:-0}"
}
renames() { [ -z "$(rename "$@")" ] || fail "rename $* fails"; }
is_refused() { [ "$(rename "$@")" = EPERM ] || die "rename $* is not refused"; }
is_quiet() { lacks_warning 1 locked_bucket_moved || die "a warning $1"; }
is_loud() {
    warning_raised 1 locked_bucket_moved
    ! ts 1 status >"$work/status" 2>&1 || fail "status succeeds $1"
}

make_locked vault
request PUT /versioned
enable_versioning versioned
for bucket in vault versioned; do request PUT "/$bucket/key" "@$work/enabled"; done

# ---- moves out of the top level
mkdir .hidden plain
touch .hidden/file
for bucket in vault versioned; do
    is_refused "$bucket" plain/below
    is_refused "$bucket" .hidden/file 2
    is_refused .hidden/file "$bucket" 2
done
is_quiet "after refused renames"

# ---- names that S3 does not serve
request PUT /versioned/key "@$work/enabled"
for name in .x lost+found $'\xff'; do
    renames versioned "$name"
    ! rm -rf "$name" 2>/dev/null || die "the versions are removed with the hidden bucket"
    ts 1 backup --live "$work/hidden.tar" || die "no backup of a hidden bucket"
    [ "$(tar -tf "$work/hidden.tar" | grep -c '^.toystore/buckets/.*\.[0-9a-f]\{32\}$')" = 2 ] ||
        fail "the backup lacks versions: $(tar -tf "$work/hidden.tar")"
    renames "$name" versioned
done
request GET "/versioned?versions"
[ "$(grep -o "<Version>" "$work/answer" | wc -l)" = 2 ] || fail "versions are lost: $(cat "$work/answer")"
renames vault .vault
is_loud "about a hidden bucket"
renames .vault vault
warning_ended 1 locked_bucket_moved

# ---- a bucket that has such a name, as from an older release, can get a better one
ts 1 backup "$work/vault.tar" vault || die "backup"
ts 1 restore "$work/vault.tar" .old || die "restore"
renames .old .older
is_refused .older plain/below
renames .older found
request GET /found/key
renames versioned other
is_quiet "about a bucket that has lost no name with object lock"

# ---- another directory takes the name
renames vault away
mkdir vault
enable_versioning vault
renames away further
is_loud "after a rename"
grep -q "bucket vault has object lock and was renamed to further" "$work/status" || fail "$(cat "$work/status")"
renames further vault
warning_ended 1 locked_bucket_moved

for pair in "vault plain" "plain vault" "vault found"; do
    read -r one two <<<"$pair"
    renames "$one" "$two" 2
    is_loud "after the exchange of $pair"
    renames "$one" "$two" 2
    is_quiet "after the exchange of $pair was undone"
done

# ---- intended renames
renames vault archive
is_loud "before the confirmation"
enable_versioning archive
is_quiet "after the confirmation"
renames archive rotated
make_locked archive
is_quiet "although the name has object lock again"

# ---- an empty bucket
for removal in "rmdir archive" "ts 1 rm archive" "mv -T plain archive" "mv archive .hidden/"; do
    $removal || die "$removal"
    mkdir -p archive plain
    warning_raised 1 locked_bucket_moved
    wait_for 60 ts 1 status || fail "status fails after $removal, although nothing was locked"
    enable_versioning archive
    echo '<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled></ObjectLockConfiguration>' >"$work/lock"
    request PUT "/archive?object-lock" "@$work/lock"
    is_quiet "after the remedy for $removal"
done
renames archive unwanted
request DELETE /unwanted
is_quiet "after DeleteBucket"
cd / || exit
ts 1 check >/dev/null || fail "check"
