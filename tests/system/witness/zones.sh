#!/usr/bin/env bash
# With two data nodes in each of two zones, and a witness in a third, any zone can fail.
# shellcheck source=tests/system/witness/common.sh
. "$(dirname "$0")/common.sh"
zone_of=([1]=a [2]=b [3]=w [4]=a [5]=b)
well="4 of 4 data nodes and a witness, 2 copies"

for i in 1 2 3 4 5; do start_member "$i" --zone "${zone_of[i]}" --expect 5; done
await_well 1 "$well"
start_mount m --seed "$(host 1)" --seed "$(host 2)"
begin_load
for nodes in "1 4" "2 5" 3; do
    asked=$((${nodes::1} == 3 ? 1 : 3))
    for i in $nodes; do kill_node "$i"; done
    await_status "$asked" "n${nodes::1}.* not answer"
    await_status "$asked" "reads and writes go on"
    [ "$nodes" = 3 ] || await_status 3 "are down: some new data has only one copy"
    write_or_fail "without${nodes::1}" 4000
    verify_all "$asked"
    for i in $nodes; do start_member "$i" --zone "${zone_of[i]}"; done
    await_well 1 "$well"
done
end_load
