#!/usr/bin/env bash
# toystore top attributes operations and bytes to each kind of client, and names the members that it
# knows nothing of. OLD may name the build directory of a release.
# shellcheck source=tests/system/s3/lib.sh
. "$(dirname "$0")/../s3/lib.sh"

old_node=${OLD:+$OLD/fs/toystored}
start_s3_node 1 --http "$(host 1):8000"
wait_for 20 settled 1 1 || die "node 1 does not come up"
start_s3_node 2
for i in 1 2; do wait_for 60 settled "$i" 2 || die "node 2 does not join"; done
start_mount m --seed "$(host 1)"
mkdir "$work/m/bucket"
use_new_key idle
use_new_key busy
wait_for 30 s3 2 GET /bucket >/dev/null || die "the key does not work"
head -c 300000 /dev/urandom >"$work/data"

# holds I EXPRESSION: about the next result t of node I, where row(KIND, NAME) finds a row, and
# ever(KIND, NAME, FIELD) lists the values of all results so far.
holds() {
    ts "$1" top 1 --json >>"$work/results" || return
    tail -n 1 "$work/results"
    python3 -c '
import json, sys
results = [json.loads(line) for line in open(sys.argv[2])]
t = results[-1]
rows = lambda t, *wanted: [r for r in t["clients"] + t["nodes"] if (r["kind"], r["name"]) == wanted]
row = lambda kind, name: next(iter(rows(t, kind, name)), None)
ever = lambda kind, name, field: [r[field] or 0 for t in results for r in rows(t, kind, name)]
unknown = {m["name"]: m["reason"] for m in t["unknown"]}
sys.exit(not eval("(" + sys.argv[1] + ")"))' "$2" "$work/results"
}
repeat_in_background() {
    while [ ! -e "$work/stop" ]; do "$@" >/dev/null 2>&1 && sleep 0.1; done &
    writers+=($!)
}
writers=()

echo "each kind of client"
# curl starts much faster than s3client.py, so each measurement is likely to see a request.
signed=(curl -sf --aws-sigv4 aws:amz:us-east-1:s3 -u "$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY"
    -H x-amz-content-sha256:UNSIGNED-PAYLOAD)
through_both_nodes() {
    "${signed[@]}" -T "$work/data" "$(s3_address 1)/bucket/s3" && "${signed[@]}" "$(s3_address 2)/bucket/s3"
}
through_http() { curl -sfT "$work/data" "$(host 1):8000/http" && curl -sf "$(host 1):8000/http"; }
through_mount() { cp "$work/data" "$work/m/file" && dd if="$work/m/file" iflag=direct bs=1M; }
through_command() { ts 2 put command <"$work/data" && ts 2 get command; }
for through in both_nodes http mount command; do repeat_in_background "through_$through"; done
wait_for 120 holds 1 "all(sum(ever(*source, field)) >= least
    for source in [('mount', '$work/m'), ('http', '127.0.0.1'), ('command', '127.0.0.1'), ('s3', 'busy')]
    for field, least in [('read_bytes', 300000), ('written_bytes', 300000), ('latency_mean_us', 1)])
    and all(sum(ever('node', name, 'written_bytes')) >= 300000 for name in ['n1', 'n2'])
    and {'n1', 'n2'} == set(sum(ever('s3', 'busy', 'members'), []))
    and not ever('s3', 'idle', 'operations')" || fail "not every client is shown"
: >"$work/stop"
wait "${writers[@]}"
wait_for 60 holds 1 "[(r['kind'], r['written_bytes']) for r in t['clients']] == [('mount', 0)] and
    len(t['nodes']) == 2 and not unknown" || fail "an idle cluster"

echo "a download that has not ended"
truncate -s 4G "$work/m/large"
curl -s --limit-rate 20M -o /dev/null "$(host 1):8000/large" &
download=$!
wait_for 60 holds 1 "row('http', '127.0.0.1')['read_bytes'] > 0 == row('http', '127.0.0.1')['operations']" ||
    fail "its bytes are not shown"
kill "$download"

echo "on a terminal"
script -qfec "stty cols 80 rows 24; toystore --node $(mount_address m 127.0.0.1) top 1" "$work/screen" </dev/null >/dev/null &
screen=$!
has_two_screens() { [ "$(grep -c 'CLIENTS .*OPS/s' "$work/screen")" -ge 2 ] && grep '^node  *n2 ' "$work/screen"; }
wait_for 60 has_two_screens || fail "it is not live: $(cat "$work/screen")"
kill "$screen"
! grep -E '^(node|mount) .{76}' "$work/screen" || fail "a line is wider than the terminal"
[ "$(ts 1 top 1 | grep -c CLIENTS)" = 1 ] || fail "it does not print once into a pipe"
for word in 0 31 1x; do
    ts 1 top "$word" 2>/dev/null
    [ $? = 2 ] || fail "top $word is accepted"
done

echo "a stalled member"
umount "$work/m"
kill -STOP "${pid_of[2]}"
holds 1 "'n2' in unknown and not row('node', 'n2')" >"$work/out" || fail "n2: $(cat "$work/out")"
kill -CONT "${pid_of[2]}"

echo "an older member"
stop_node 1 && stop_node 2
rm -r "$work"/d[12]
TOYSTORED=${old_node:-$BUILD/tests/system/toystored_old} start_cluster 1
ts 1 top 1 2>&1 | grep -q 'needs a storage node of this release' || fail "an older node alone"
start_node 2
for i in 1 2; do
    wait_for 60 holds "$i" "'older' in unknown['n1'] and row('node', 'n2')" || fail "asking node $i"
done
