#!/usr/bin/env bash
# status, the metrics and locks --open show the deleted data that open files keep. check and repair leave it alone.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/system/cli/open_holders.sh
. "$(dirname "$0")/open_holders.sh"
# shellcheck source=tests/system/cli/expect.sh
. "$(dirname "$0")/expect.sh"
toystore() { command toystore --node "$(host 1)" "$@"; }

has_files() { # PATH [LINE...]: the table has exactly these lines, with single spaces and without $work
    local table
    table=$(toystore locks --open ${1:+"$1"}) || return
    table=$(tail -n +2 <<<"${table//"$work"/}" | tr -s ' ')
    echo "$table"
    [ "$table" = "$(printf '%s\n' "${@:2}")" ]
}
lists() { wait_for 30 has_files "$@" || fail "line ${BASH_LINENO[0]}: locks --open $1"; }
has_metric() { curl -sf "http://$(host 9):8001/.toystore/metrics" | grep -x "toystore_cluster_open_bytes_kept $1"; }
store() { head -c "$2" /dev/urandom | toystore put "$1" || die "cannot write $1"; } # PATH SIZE

start_cluster 3 --partitions 16 "${production_probes[@]}"
keep_no_snapshots "$(host 1)"
start_mount a --name a --seed "$(host 1)" "${production_probes[@]}"
start_mount b --name b --seed "$(host 1)" "${production_probes[@]}" --host "$(host 9)" --http "$(host 9):8001"
wait_for 30 open_bytes_are 1 0 || fail "an empty cluster keeps $(open_bytes 1) bytes"
! toystore status 2>&1 | grep -i 'open.files\|open_bytes' || fail "status mentions open files without any"
says 0 "no open file keeps deleted data" locks --open

store docs/removed 1000000
store docs/replaced 2000000
store docs/closed 3000000
store docs/unchanged 3000000
store tree/deep/lib 4000000
store own 500000
store plain/deep/edited 600000
toystore get docs/removed >"$work/expected"
openers=()
for file in a/docs/{removed,replaced,unchanged} b/docs/removed a/tree/deep/lib a/own a/plain/deep/edited; do
    keep_open "$work/$file"
    openers+=("$opener")
done
exec 3<"$work/a/docs/removed"
toystore rm docs/removed
toystore rm docs/closed
echo new >"$work/b/docs/new" && mv "$work/b/docs/new" "$work/b/docs/replaced"
toystore rm -r tree >/dev/null 2>&1 || fail "rm -r fails"
rm "$work/a/own"
mv "$work/b/docs" "$work/b/papers"
ln -s papers "$work/b/link"
removed=("a /a alive 1000000 papers/removed (deleted)" "b /b alive 1000000 papers/removed (deleted)")
replaced="a /a alive 2000000 papers/replaced (deleted)"
others=("a /a alive 4000000 .../lib (deleted)" "a /a alive 500000 own (deleted)")
lists "" "${others[@]}" "${removed[@]}" "$replaced"
lists link "${others[0]}" "${removed[@]}" "$replaced"
lists "$work/a/papers/removed" "${others[0]}" "${removed[@]}"
says 0 '"path": "own", "name": "own", "inode": "'"$(stat -Lc %i "/proc/${openers[5]}/fd/3")"'", "unlinked": true, "bytes": 500000, "member": "a"' \
    locks --open --json
prints '{"complete": true, "missing": [], "locks": []}' locks --json

# A file counts once, however many mounts have it open.
for node in 1 2 3 9; do
    wait_for 30 open_bytes_are $node 7500000 || fail "member $node reports $(open_bytes $node) bytes"
done
wait_for 30 has_metric 7500000 || fail "the metric is wrong"
says 0 "open files keep 7.2 MiB of deleted data; see toystore locks --open" status --wait 60
says 0 "all is well" status

says 0 '"unreferenced_chunks": 0' check --json
says 0 "" repair
[ ! -e "$work/b/lost+found" ] || fail "repair has linked $(ls "$work/b/lost+found")"
cmp - "$work/expected" <&3 || fail "repair has freed an open file"
exec 3<&-
toystore backup "$work/backup.tar" || fail "the backup fails"
! tar -tf "$work/backup.tar" | grep reclaim || fail "the backup has the lists"
says 0 "" collect

head -c 600000 /dev/urandom | dd of="$work/b/plain/deep/edited" conv=notrunc,fsync bs=600000 iflag=fullblock status=none
for path in plain plain/deep/edited; do
    lists $path "${others[0]}" "a /a alive 600000 plain/deep/edited (old version)"
done
lists own "${others[@]}"

# A mount that does not answer is still named.
kill -STOP "${pid_of[b]}"
says 0 '"member": "b"' locks --open --json papers/removed
kill -CONT "${pid_of[b]}"

kill "${openers[@]}"
lists ""
wait_for 40 open_bytes_are 2 0 || fail "$(open_bytes 2) bytes stay after the last close"

# Without a quorum, the list is not empty but unknown.
stop_node 2
stop_node 3
says 3 "the list may be incomplete: cannot read the lists" locks --open
wait_for 30 open_bytes_are 1 null || fail "a node without a quorum reports $(open_bytes 1) bytes"
