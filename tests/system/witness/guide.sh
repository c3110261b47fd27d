#!/usr/bin/env bash
# The configuration lines of man/deployment.md create a cluster of two servers and a witness, whether or not the witness
# also has the lines of the servers. They also let a witness join two servers that already are a cluster.
# shellcheck source=tests/system/witness/common.sh
. "$(dirname "$0")/common.sh"

lines_of() { # FIRST LAST: the settings between two patterns of the guide, with the addresses of this test
    sed -n "/$1/,/$2/p" "$system_tests/../../man/deployment.md" | grep -E '^ *[a-z]+ = ' |
        sed "s/10.0.0.1/$(host 1)/; s/10.0.0.2/$(host 2)/; s/10.0.0.3/$(host 3)/"
}
servers=$(lines_of 'Give every machine the same configuration' 'systemctl enable')
witness=$(lines_of '^## Two servers and a witness' 'must be trusted')
[[ $servers == *expect* && $witness == *witness* ]] || die "the guide has changed"

start_with() { # I LINES
    echo "$2" >"$work/$1.conf"
    toystored --config "$work/$1.conf" --data "$work/d$1" --host "$(host "$1")" --name "n$1" --probe-interval 200 \
        "${options[@]}" >>"$work/n$1.log" 2>&1 &
    pid_of[$1]=$!
}
check_and_remove() {
    local i
    await_well 1
    for i in 1 2 3; do stop_node $i || fail "node $i ends with status $?"; done
    rm -r "$work"/d[123]
}

for lines in "$witness" "$servers"$'\n'"$witness"; do
    start_with 1 "$servers"
    start_with 2 "$servers"
    start_with 3 "$lines"
    check_and_remove
done

start_cluster 2 "${options[@]}"
start_with 3 "$witness"
check_and_remove
