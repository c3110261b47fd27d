# shellcheck shell=bash disable=SC2154,SC2034 # lib.sh sets and reads the variables
# sites.sh: clusters of one node, and synthetic files for the first of them. Sourced after common.sh.

start_site() { # NUMBER
    toystored --data "$work/d$1" --host "$(host "$1")" --name "n$1" >>"$work/n$1.log" 2>&1 &
    pid_of[$1]=$!
    wait_for 600 ts "$1" status || die "node $1 does not come up"
}

# Writes files straight into the database of site 1; see scale_store.c.
add_synthetic() { # STORE COUNT
    wait_for 60 ts 1 snapshot base || die "no snapshot"
    stop_node 1 || die "the source does not stop"
    mkdir -p "$work/tables"
    "$BUILD/tests/bench/scale_store" "$1" "$work/d1" "$work/tables" "$2" || die "cannot write the tables"
    "$BUILD/tests/bench/scale_store" add "$work/d1" "$work/tables" || die "cannot add the tables"
    start_site 1
}
