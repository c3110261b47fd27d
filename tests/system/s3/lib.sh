# shellcheck shell=bash
# Helpers for the S3 tests. Source it instead of ../lib.sh. Python programs can import s3client.
s3_tests=$(realpath "$(dirname "${BASH_SOURCE[0]}")")
# shellcheck source=tests/system/lib.sh
. "$s3_tests/../lib.sh"

export PYTHONPATH=$s3_tests PYTHONDONTWRITEBYTECODE=1 AWS_EC2_METADATA_DISABLED=true

s3_address() { echo "$(host "$1"):9000"; }

# start_s3_node I [options]: like start_node, with S3 at s3_address I.
start_s3_node() { start_node "$@" --s3 "$(s3_address "$1")"; }

# use_new_key NAME [options of key add]: adds an access key through node 1, and exports it.
use_new_key() {
    local lines
    lines=$(ts 1 key add "$@") || die "key add $*: status $?"
    AWS_ACCESS_KEY_ID=$(sed -n 's/^AWS_ACCESS_KEY_ID=//p' <<<"$lines")
    AWS_SECRET_ACCESS_KEY=$(sed -n 's/^AWS_SECRET_ACCESS_KEY=//p' <<<"$lines")
    export AWS_ACCESS_KEY_ID AWS_SECRET_ACCESS_KEY
}

# start_s3_cluster COUNT [options]: like start_cluster; exports a key "admin" for the whole store.
start_s3_cluster() {
    local count=$1 i
    shift
    start_s3_node 1 "$@"
    wait_for 20 settled 1 1 || die "node 1 does not come up"
    for ((i = 2; i <= count; i++)); do
        start_s3_node "$i" "$@"
    done
    for ((i = 1; i <= count; i++)); do
        wait_for 30 settled "$i" "$count" || die "node $i is not in the layout of $count"
    done
    use_new_key admin
}

# s3 I METHOD PATH[?QUERY] [NAME:VALUE ...] [@FILE]: one request to node I; see s3client.py.
s3() { python3 "$s3_tests/s3client.py" "$(s3_address "$1")" "${@:2}"; }

# need_slow_link: skips the test unless the kernel has what object/slow.py uses.
need_slow_link() {
    tc qdisc add dev lo root handle 1: htb &&
        tc class add dev lo parent 1: classid 1:1 htb rate 1mbit &&
        tc qdisc add dev lo parent 1:1 tbf rate 1mbit burst 128k latency 20ms &&
        tc filter add dev lo parent 1: protocol ip u32 match ip dport 1 0xffff flowid 1:1 &&
        tc qdisc del dev lo root || skip "the kernel cannot limit a link's rate"
}
