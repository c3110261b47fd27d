# shellcheck shell=bash
# Shared by the snapshot tests. They run with default settings, and so with real minutes.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/system/cli/expect.sh
. "$(dirname "$0")/../cli/expect.sh"

# Node 1 is asked, unless a later --node names another.
toystore() { command toystore --node "$(host 1)" "$@"; }

shows() { # NODE SNAPSHOT PREFIX COUNT: the snapshot has what put_keys wrote
    local n got
    for ((n = 0; n < $4; n++)); do
        got=$(ts "$1" get --at "$2" "$3/$n") || fail "get --at $2 $3/$n at node $1: status $?"
        [ "$got" = "value of $3/$n" ] || fail "get --at $2 $3/$n at node $1: '$got'"
    done
}

overwrite() { # PREFIX COUNT
    local n
    for ((n = 0; n < $2; n++)); do
        toystore put "$1/$n" "changed at $EPOCHREALTIME" || fail "put $1/$n: status $?"
    done
}

status_number() { ts "$1" status --json | json_number "$2"; }
