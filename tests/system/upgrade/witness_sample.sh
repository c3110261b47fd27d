# shellcheck shell=bash
# Helpers for the samples of two data nodes and a witness, with S3. Source this after sample.sh, and call open_sample.
# shellcheck disable=SC2034,SC2154 # sample.sh uses and sets the variables
host() { echo "127.0.79.$1"; } # the addresses that the sample's members had
export AWS_ACCESS_KEY_ID=admin-key AWS_SECRET_ACCESS_KEY=admin-key-for-tests

start_member() {
    case $1 in
    1) start_s3_node 1 --disk "$data/disk1" --http "$http" ;;
    2) start_s3_node 2 ;;
    3) start_node 3 --witness ;;
    esac
}
start_members() {
    local i
    for i in 1 2 3; do start_member $i; done
    for i in 1 2 3; do wait_for 60 settled $i 3 || die "node $i does not come up"; done
}
mount_through() { start_mount m --seed "$(host "$1")" --host "$(host 9)" -o acl; }
expect_health() { ts 1 status --wait 60 >/dev/null || fail "the cluster does not become healthy"; }

buckets() { python3 "$tests/system/upgrade/bucket_sample.py" "$(s3_address "$1")" "${@:2}"; } # NODE MODE...
check_contents() { # NODE BUCKET...
    local name
    check_tree "$m" manifest.jsonl
    check_snapshot
    for name in "${@:2}"; do
        wait_for 30 buckets "$1" same "$name" "$directory/bucket-$name.json" || fail "node $1: the bucket $name differs"
    done
}
check_copy() { wait_for 30 buckets 1 copy "$1" "$2" || fail "the bucket $1 differs from its original"; }

open_sample() { # NAME
    unpack_sample "$1"
    node=$(host 1):3001 http=$(host 1):8001
    for i in 1 2 3; do mv "$data/n$i" "$work/d$i"; done
    start_members
    mount_through 1
    wait_for 60 speaks_newest || fail "the newest protocol version does not become active"
    wait_for 30 have_newest_format "$work"/d[1-3] || fail "the directories do not get the newest format"
}
