# shellcheck shell=bash
# Two clusters of one node each, both with S3, for the tests of buckets in backups and mirrors.
copies_tests=$(realpath "$(dirname "${BASH_SOURCE[0]}")")
# shellcheck source=tests/system/s3/lib.sh
. "$copies_tests/../lib.sh"

# run_on_two_sites PROGRAM [MOUNT]: runs a Python program of this directory in $work, where the first
# cluster is mounted as MOUNT.
run_on_two_sites() {
    start_s3_node 1 --partitions 16
    toystored --data "$work/d2" --host "$(host 2)" --name far --partitions 16 --probe-interval 200 \
        --s3 "$(s3_address 2)" >>"$work/n2.log" 2>&1 &
    # shellcheck disable=SC2034 # lib.sh ends the node
    pid_of[2]=$!
    wait_for 60 settled 1 1 || die "node 1 does not come up"
    wait_for 60 settled 2 1 || die "node 2 does not come up"
    use_new_key admin --bypass-governance
    ts 2 key add admin --import --bypass-governance </dev/null >/dev/null || die "key add --import"
    [ -z "${2:-}" ] || start_mount "$2" --seed "$(host 1)"
    cd "$work" || die "no scratch directory"
    python3 "$copies_tests/$1" "$(host 1)" "$(host 2)" || die "$1"
}
