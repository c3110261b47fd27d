#!/usr/bin/env bash
# The chunks of a killed command are freed: by the sweep, also if the command used a mount's port or its
# node was killed too, and at once by a repair. A repair keeps those of a running command and of an open
# unlinked file. The sweep begins after 15 s here.
. "$(dirname "$0")/../lib.sh"
fast=(--probe-interval 50)
start_cluster 3 "${fast[@]}"
keep_no_snapshots "$(host 1)"
start_mount m --seed "$(host 1)" --host "$(host 9)" "${fast[@]}"
seq 20000000 | head -c 80M >"$work/content" # a command buffers 64 MiB

field() { ts "$1" status --json | json_number "$2"; }
chunks() { field 1 chunks; }
has_chunks() { test "$(chunks)" "$@"; }

# start_put ADDRESS NAME: a put that has stored some chunks, and waits for the rest on descriptor 7.
start_put() {
    local before
    before=$(chunks)
    rm -f "$work/pipe"
    mkfifo "$work/pipe"
    toystore --node "$1" put "$2" <"$work/pipe" &
    pid_of[put]=$!
    exec 7>"$work/pipe"
    cat "$work/content" >&7
    wait_for 20 has_chunks -gt "$before" || die "the put of $2 stores no chunk"
}
kill_put() {
    kill_node put
    exec 7>&-
}

ts 1 put finished <"$work/content" || fail "put"
ts 1 repair >/dev/null || fail "repair ends with status $?"
[ "$(field 1 sessions_retired)" = 0 ] || fail "the session of a finished command was retired"
wait_for 20 has_chunks -eq 80 || die "the file has $(chunks) chunks"

exec 8<"$work/m/finished"
rm "$work/m/finished"
start_put "$(host 2)" running
ts 1 repair >/dev/null || fail "repair beside a running command ends with status $?"
exec 7>&-
wait "${pid_of[put]}" || fail "the running put ends with status $?"
ts 3 get running | cmp - "$work/content" || fail "the running put has lost chunks"
cmp - "$work/content" <&8 || fail "the open unlinked file has lost chunks"
exec 8<&-
wait_for 30 has_chunks -eq 80 || fail "$(chunks) chunks remain after the file was closed"

start_put "$(host 2)" repaired
kill_put
# Until the node has read the connection to its end and stored what it received, the command is running.
has_retired() { [ "$(field 2 sessions_retired)" -gt 0 ]; }
wait_for 30 has_retired || fail "the session of the killed command is not retired"
said=$(ts 1 repair 2>&1) || fail "repair after a killed command ends with status $?: $said"
[[ $said == *"deleted "*" unreferenced chunk"* ]] || fail "repair does not report the freed chunks: $said"
wait_for 5 has_chunks -eq 80 || fail "$(chunks) chunks remain after the repair"

start_put "$(host 2)" at_node
kill_put
start_put "$(host 9)" at_mount
kill_put
start_put "$(host 3)" with_node
kill_node 3
kill_put
start_node 3 "${fast[@]}"
wait_for 120 has_chunks -eq 80 || fail "$(chunks) chunks remain after the sweep"
ts 3 get running | cmp - "$work/content" || fail "the sweep has damaged a file"
