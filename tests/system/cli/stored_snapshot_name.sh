#!/usr/bin/env bash
# A snapshot whose name is not UTF-8, which an earlier release has accepted, can be read and released.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/system/cli/expect.sh
. "$(dirname "$0")/expect.sh"
old=$("$system_tests/upgrade/build_release.sh" "$BUILD" 6) || exit
name=$'caf\xe9'
node=(--node "$(host 1)")

TOYSTORED=$old/toystored start_cluster 1
ts 1 put file old
"$old/toystore" "${node[@]}" snapshot "$name" >/dev/null || die "the old release takes no snapshot"
ts 1 put file new
prints old "${node[@]}" get --at "$name" file

stop_node 1
start_cluster 1
"$old/toystore" "${node[@]}" snapshot "other$name" 2>&1 | grep -qa "bytes of UTF-8" ||
    fail "the node does not refuse such a name from an old command"
prints old "${node[@]}" get --at "$name" file
says 0 "changed  file" "${node[@]}" diff "$name"
says 0 '"names_hex": ["636166e9"]' "${node[@]}" history --json
says 0 "  $name" "${node[@]}" history
start_mount m --seed "$(host 1)" --rpc-port 3101
[ "$(cat "$work/m/.toystore/at/$name/file")" = old ] || fail "the mount does not find the snapshot"
prints "" "${node[@]}" snapshot --release "$name"
says 1 "no such snapshot" "${node[@]}" get --at "$name" file
