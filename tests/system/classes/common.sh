# shellcheck shell=bash
# Shared by the tests of storage classes and shared chunks.
# shellcheck source=tests/system/s3/lib.sh
. "$(dirname "$0")/../s3/lib.sh"
# shellcheck source=tests/system/cli/expect.sh
. "$(dirname "$0")/../cli/expect.sh"

# shellcheck disable=SC2034 # for the tests
MIB=$((1 << 20)) options=(--partitions 32 --probe-interval 500)

# Node 1 is asked, unless a later --node names another.
toystore() { command toystore --node "$(host 1)" "$@"; }

random_file() { head -c "$2" /dev/urandom >"$work/$1"; } # NAME BYTES

# costs DIR LOW HIGH: by du --physical, 100 bytes below DIR take from LOW to HIGH bytes of disk.
costs() {
    local why
    why=$(has_cost "$@") || fail "$why"
}
has_cost() {
    local report percent
    report=$(toystore du --physical --json "$1") || { echo "du --physical $1: status $?" && return 1; }
    percent=$((100 * $(json_number physical_bytes <<<"$report") / $(json_number logical_bytes <<<"$report")))
    echo "$1 takes $percent %, and should take $2 to $3 %: $report"
    ((percent >= $2 && percent <= $3))
}

# is_coded_by DIR COMMAND...: the command writes coded data to DIR. It is repeated, because a writer
# falls back to copies while a busy machine makes nodes seem down.
is_coded_by() {
    wait_for 60 writes_coded "$@" || fail "${*:2} does not write coded data"
}
writes_coded() { "${@:2}" && has_cost "$1" 149 155; }

# The disk space of the bodies of all nodes, in MiB.
bodies_mib() {
    find "$work"/d[0-9]* -type f -path '*/packs/*' -printf '%b\n' 2>/dev/null |
        awk '{ blocks += $1 } END { print int(blocks / 2048) }'
}
bodies_at_most() { [ "$(bodies_mib)" -le "$1" ]; }
bodies_at_least() { [ "$(bodies_mib)" -ge "$1" ]; }

# holds NAME KEY...: through node 1, each key has the contents of $work/NAME.
holds() {
    local key
    for key in "${@:2}"; do
        toystore get "$key" | cmp - "$work/$1" || fail "$key does not have the contents of $1"
    done
}
