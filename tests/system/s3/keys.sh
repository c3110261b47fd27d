#!/usr/bin/env bash
# Access keys: the command key, their limits, revocation, and that no entry point shows a secret key.
# shellcheck source=tests/system/s3/lib.sh
. "$(dirname "$0")/lib.sh"
secret_file=$work/secret
(umask 077 && toystore secret >"$secret_file")
start_s3_cluster 3 --secret-file "$secret_file"
start_mount m --seed "$(host 1)" --secret-file "$secret_file" --http 8001
mkdir -p "$work/m/photos/2026" "$work/m/other"

# ---- the command ----

ends_with() { # STATUS WORDS...
    ts 1 key "${@:2}" >"$work/out" 2>&1
    local status=$?
    [ $status = "$1" ] || fail "key ${*:2}: status $status, $(cat "$work/out")"
}
ends_with 1 add admin
ends_with 1 rm nobody
for words in "add" "add a/b" "list" "ls x" "rm admin --read-only" "add x --below /" \
    "add x --below .toystore/config"; do
    # shellcheck disable=SC2086 # several words
    ends_with 2 $words
done
ends_with 2 add x --import <<<"only-one-word"
ends_with 2 add x --import <<<"OLDKEY short"
ends_with 1 add twice --import </dev/null # the environment has admin's key
ends_with 0 add old --import <<<$'AWS_ACCESS_KEY_ID=minioadmin\r\nAWS_SECRET_ACCESS_KEY="old/secret+key="'
AWS_ACCESS_KEY_ID=minioadmin AWS_SECRET_ACCESS_KEY=old/secret+key= s3 3 GET / >/dev/null ||
    fail "an imported key does not work"
[ ! -s "$work/out" ] || fail "a clear import prints: $(cat "$work/out")"
ends_with 0 add colon --import <<<"COLONKEY :odd-secret"
grep -q "input is ambiguous.*key rm colon" "$work/out" && ! grep -q odd-secret "$work/out" ||
    fail "an ambiguous import prints: $(cat "$work/out")"
AWS_ACCESS_KEY_ID=COLONKEY AWS_SECRET_ACCESS_KEY=:odd-secret s3 3 GET / >/dev/null || fail "two words are not literal"
ends_with 0 rm colon
ends_with 0 add early --below later
grep -q "later is not a directory" "$work/out" || fail "no warning: $(cat "$work/out")"

adders=()
for n in 1 2 3 4 5 6; do
    ts $((n % 3 + 1)) key add "rival$n" >/dev/null &
    adders+=($!)
done
for adder in "${adders[@]}"; do wait "$adder" || fail "a concurrent key add: status $?"; done
[ "$(ts 2 key ls | grep -c rival)" = 6 ] || fail "concurrent keys are lost: $(ts 2 key ls)"

python3 "$s3_tests/key_checks.py" "$work" || fail "key_checks.py"

# ---- no entry point shows a secret key ----

record=.toystore/config/access-keys
toystore --secret-file "$secret_file" secret --client "$work/full" >/dev/null || fail "a certificate"
toystore --secret-file "$secret_file" secret --client "$work/reads" --read-only >/dev/null ||
    fail "a read-only certificate"
password=toystore:$(toystore --secret-file "$secret_file" secret --http)
ln -s "../$record" "$work/m/photos/link"
ln -s ../.toystore "$work/m/photos/inside"
ts 1 snapshot kept >/dev/null || fail "snapshot"
[ -d "$work/m/.toystore/at/kept/photos" ] || fail "the snapshot is not in the mount"
ts 1 backup "$work/backup.tar" >/dev/null 2>&1 || fail "backup"
paths=("$record" photos/link photos/inside/config/access-keys "photos/../$record")
{
    ts 1 key ls
    ts 1 --json key ls
    ts 1 status -v
    cat "$work/backup.tar" "$work"/*.log
    find "$work/m/.toystore/" -maxdepth 1 -type f -exec cat {} +
    curl -s -u "$password" "http://127.0.0.1:8001/?tar"
    for path in "${paths[@]}"; do
        cat "$work/m/$path" "$work/m/.toystore/at/kept/$path"
        for words in get "get --at kept" locate history; do
            # shellcheck disable=SC2086 # several words
            ts 1 $words "$path"
        done
        ts 1 backup - "$path"
        ts 1 undelete --at kept "$path"
        for prefix in "" .toystore/tree/; do
            curl -s --path-as-is -u "$password" "http://127.0.0.1:8001/$prefix$path"
        done
        s3 1 GET "/$path"
        s3 1 PUT /other/copied "x-amz-copy-source:$path"
    done
    s3 1 GET /other/copied
    for certificate in full reads; do
        python3 "$s3_tests/../auth/secret_client.py" call "$(host 1)" "$work/$certificate" \
            CoordinateGet "$record"
        python3 "$s3_tests/../auth/secret_client.py" call "$(host 1)" "$work/$certificate" Call
    done
} >"$work/seen" 2>&1
grep -aq "$AWS_ACCESS_KEY_ID" "$work/seen" || fail "key ls shows no access key"
[ "$(grep -ac "permits only Report" "$work/seen")" = 2 ] || fail "a certificate allows the method Call"
! grep -aqF -e "$AWS_SECRET_ACCESS_KEY" -e old/secret+key "$work/seen" || fail "a secret key is visible"
umount "$work/m"

# ---- a node that cannot check the keys refuses; they survive a crash of all nodes ----

answers_with() { [ "$(s3 1 GET / | head -c 3)" = "$1" ]; }
kill_node 2
kill_node 3
# A wrong signature needs no other data than the keys, and would get 403 from an old copy of them.
AWS_SECRET_ACCESS_KEY=wrong wait_for 60 answers_with 503 || fail "keys are used without a quorum"
health_is() { [ "$(curl -s -o /dev/null -w '%{http_code}' "http://$(s3_address 1)/minio/health/$1")" = "$2" ]; }
health_is live 200 || fail "a node without a quorum is not live"
health_is ready 503 || fail "a node without a quorum is ready"
health_is cluster 503 || fail "a cluster without a quorum is healthy"
kill_node 1
for i in 1 2 3; do start_s3_node $i --secret-file "$secret_file"; done
wait_for 60 s3 2 GET / || fail "the key is lost after a restart"
