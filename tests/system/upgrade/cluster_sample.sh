# shellcheck shell=bash
# Opens a release's sample of a cluster (see sample.sh): six nodes with a 4+2 stripe, of which node 1 has two disks.
# shellcheck source=tests/system/upgrade/sample.sh
. "$(dirname "${BASH_SOURCE[0]}")/sample.sh"
declare -A network_of=([format-4]=127.0.77 [format-5]=127.0.78)
host() { echo "${network_of[$sample]}.$1"; } # the addresses that the sample's members had
export AWS_ACCESS_KEY_ID=sample-key AWS_SECRET_ACCESS_KEY=sample-key-for-tests

start_nodes() {
    local i
    start_s3_node 1 --disk "$data/disk1a" --disk "$data/disk1b" --http "$http"
    for i in 2 3 4 5 6; do start_node $i; done
    for i in 1 2 3 4 5 6; do wait_for 60 settled $i 6 || die "node $i does not come up"; done
}

open_sample() { # NAME
    local i
    unpack_sample "$1"
    node=$(host 1):3001 http=$(host 1):8001
    for i in 1 2 3 4 5 6; do mv "$data/n$i" "$work/d$i"; done
    start_nodes
    start_mount m --seed "$(host 1)" --host "$(host 9)" -o acl
    wait_for 60 speaks_newest || fail "the newest protocol version does not become active"
}

# A sample with losses.json has one loss that is not acknowledged.
expect_health() {
    [ ! -e "$directory/losses.json" ] || wait_for 60 ts 1 losses --acknowledge 1 || fail "the loss cannot be acknowledged"
    ts 1 status --wait 60 >/dev/null || fail "the cluster does not become healthy"
}
