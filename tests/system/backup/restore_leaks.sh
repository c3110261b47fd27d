#!/usr/bin/env bash
# A restore whose node dies ends with status 4, and frees its requests. A sanitized build checks the latter.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
mkdir -p "$work"/tree/{small,large,directories}
for number in {1..100}; do
    head -c 20000 /dev/urandom >"$work/tree/small/$number"
    mkdir "$work/tree/directories/$number"
done
head -c 40M /dev/urandom >"$work/tree/large/file"

start_cluster 1
mkfifo "$work/input"
# restore_and_kill DIRECTORY BYTES: the node dies after so many bytes of an archive of the directory.
restore_and_kill() {
    tar -C "$work/tree" -cf "$work/archive.tar" "$1"
    ts 1 restore - "to-$1-$2" <"$work/input" 2>"$work/said" &
    local restoring=$!
    exec 7>"$work/input"
    head -c "$2" "$work/archive.tar" >&7
    wait_for 30 ts 1 ls "to-$1-$2/$1" || die "$1: nothing is restored"
    kill_node 1
    tail -c +$(($2 + 1)) "$work/archive.tar" >&7 2>/dev/null
    exec 7>&-
    wait $restoring
    local status=$?
    [ $status = 4 ] && grep -q "again restores all" "$work/said" && ! grep -q Sanitizer "$work/said" ||
        fail "$1 after $2 bytes: status $status, $(head -n 40 "$work/said")"
    start_node 1
    wait_for 30 settled 1 1 || die "the node does not return"
}
restore_and_kill small 1000000
restore_and_kill large 3000000
restore_and_kill large 41000000
restore_and_kill directories 20480
