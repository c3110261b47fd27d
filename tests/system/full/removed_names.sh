#!/usr/bin/env bash
# removed_names.sh [COUNT]: after that many deletions in a directory, every entry point lists it in
# requests of bounded work. The disk is too full for the compaction that would end this state.
# TIMEOUT sets the mount's timeout in seconds.
# shellcheck source=tests/system/full/lib.sh
. "$(dirname "$0")/lib.sh"
count=${1:-400000}
disk_mib=$((128 + count / 20000))
start_small_cluster 1
mkdir -p "$work/m/bucket/queue"
names=$(printf 'job-%09d\n' 1 $((count / 2)) $((count / 2 + 1)) $((count + 1)))
for name in $names; do echo data >"$work/m/bucket/queue/$name"; done
umount "$work/m"
toystore snapshot before >/dev/null || die "no snapshot"
stop_node 1
"$BUILD/tests/system/removed_names" "$work/d1" job-000000001 "$count" || die "no markers"
start_small_node 1
wait_for 60 settled 1 1 || die "the node does not start"
fill 1
truncate -s -10M "$work/d1/filler"
start_mount m --seed "$(host 1)" "${production_probes[@]}" ${TIMEOUT:+-o "timeout=$TIMEOUT"}

served() { curl -fsS "http://$(host 1):8001/.toystore/metrics" | awk '/^toystore_rpc_served/ { print $2 }'; }
lists() { # WHAT COMMAND...
    local before output
    before=$(served)
    output=$("${@:2}") || fail "$1: status $?"
    [ "$(grep -o 'job-[0-9]*' <<<"$output" | sort -u)" = "$names" ] || fail "$1: $output"
    requests=$(($(served) - before))
    echo "$1: $requests requests"
}
lists "the mount" ls "$work/m/bucket/queue"
((requests >= count / 50000)) || fail "$requests requests have passed $count deleted names"
lists "the command" toystore ls bucket/queue
lists "a snapshot" toystore ls --at before bucket/queue
lists S3 s3 1 GET "/bucket?list-type=2&prefix=queue/"
http_pages() { # [QUERY]
    local page
    page=$(curl -fsS "http://$(host 1):8001/bucket/queue/${1:-}") && echo "$page" || return
    [[ ! $page =~ \"next\":\ \"([0-9]+) ]] || http_pages "?after=${BASH_REMATCH[1]}"
}
lists HTTP http_pages
[ "$(toystore du --json bucket | json_number files)" = 4 ] || fail "du: $(toystore du --json bucket)"

rmdir "$work/m/bucket/queue" 2>/dev/null && fail "a directory with files is removed"
for name in $names; do rm "$work/m/bucket/queue/$name" || fail "rm $name"; done
prints "" ls bucket/queue
rmdir "$work/m/bucket/queue" || fail "rmdir of the emptied directory"
