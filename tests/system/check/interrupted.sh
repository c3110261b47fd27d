#!/usr/bin/env bash
# Every kind of writer is interrupted while it has stored chunks. Check and repair take an unfinished
# upload and a mirror's staged files for references. Once all files are gone, no chunk stays.
# shellcheck source=/dev/null
. "$(dirname "$0")/common.sh"
: "${work:?}"
declare -A pid_of
export PYTHONPATH=${system_tests:?}/s3 PYTHONDONTWRITEBYTECODE=1

fast=(--probe-interval 50 --partitions 16)
start_target() {
    start_node 1 "${fast[@]}" --http "$(host 1):8080" --s3 "$(host 1):9000"
    wait_for 30 settled 1 1 || die "node 1 does not come up"
}
s3() { python3 "$system_tests/s3/s3client.py" "$(host 1):9000" "$@"; }
chunks() { ts 1 status --json | json_number chunks; }
has_chunks() { test "$(chunks)" "$@"; }

# begin NAME COMMAND...: starts a writer, and waits until it has stored some chunks.
begin() {
    local before
    before=$(chunks)
    setsid "${@:2}" >"$work/$1.log" 2>&1 &
    pid_of[$1]=$!
    wait_for 30 has_chunks -gt $((before + 2)) || die "the writer $1 stores no chunks"
}
interrupt() {
    kill -9 -- "-${pid_of[$1]}"
    wait "${pid_of[$1]}" 2>/dev/null
    unset "pid_of[$1]"
}
half_upload=(python3 -c 'import os, sys, time, s3client
client = s3client.Client(sys.argv[1], anonymous=sys.argv[1].endswith("8080"))
target, headers, _ = client.sign("PUT", sys.argv[2], headers={"content-length": 200 << 20})
connection = client.begin("PUT", target, headers)
connection.send(os.urandom(8192) * (9 << 10))
time.sleep(300)')

start_target
wait_for 30 ts 1 config retention none || die "automatic snapshots would keep chunks"
toystored --data "$work/d2" --host "$(host 2)" "${fast[@]}" >>"$work/n2.log" 2>&1 &
pid_of[2]=$!
wait_for 30 settled 2 1 || die "the mirror's source does not come up"
eval "export $(ts 1 key add admin | grep ^AWS_ | xargs)"
head -c 12M /dev/urandom >"$work/content"
ts 1 put bucket/truncated <"$work/content"
ts 2 put source/file <"$work/content"

upload=$(s3 POST '/bucket/upload?uploads' | sed -n 's/.*<UploadId>\(.*\)<\/UploadId>.*/\1/p')
s3 PUT "/bucket/upload?uploadId=$upload&partNumber=1" "@$work/content" || die "cannot upload a part"
mirror=(toystore --node "$(host 2)" mirror source --state "$work/state.file")
receive=(-- toystore --node "$(host 1)" receive mirrored)
begin mirror "${mirror[@]}" --bwlimit 2M "${receive[@]}"
is_staged() { ts 1 du --json mirrored | grep -Eq '"bytes": *[0-9]{7}'; }
wait_for 30 is_staged || die "the receiver stages nothing"
interrupt mirror

# The node deletes the chunks of a client that disconnects.
ts 1 repair >/dev/null || fail "repair ends with status $?"
for port in 8080 9000; do
    begin client "${half_upload[@]}" "$(host 1):$port" /bucket/disconnected
    interrupt client
done
has_only_needed_chunks() {
    ts 1 check --json >"$work/check.json" && [ "$(result 'stored_chunks - chunks')" = 0 ]
}
wait_for 60 has_only_needed_chunks || fail "chunks stay after a client has disconnected: $(cat "$work/check.json")"

start_mount m --seed "$(host 1)" --host "$(host 9)" --probe-interval 50
echo short >"$work/m/bucket/truncated"
kill_node m
begin http "${half_upload[@]}" "$(host 1):8080" /bucket/http
begin s3 "${half_upload[@]}" "$(host 1):9000" /bucket/s3
kill_node 1
start_target
wait_for 60 ts 1 check || fail "check finds damage"
repair_and_count() { ts 1 repair && has_only_needed_chunks; }
wait_for 120 repair_and_count || fail "repair leaves chunks: $(cat "$work/check.json")"
expect_result findings '[]'
ts 1 ls lost+found 2>/dev/null && fail "repair has taken a file for unreachable"

tag=$(md5sum <"$work/content")
echo "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>${tag%% *}</ETag></Part>" \
    "</CompleteMultipartUpload>" >"$work/parts"
s3 POST "/bucket/upload?uploadId=$upload" "@$work/parts" >/dev/null || fail "cannot complete the upload"
ts 1 get bucket/upload | cmp - "$work/content" || fail "the upload has lost chunks"
wait_for 60 "${mirror[@]}" "${receive[@]}" || fail "the mirror does not continue"
ts 1 get mirrored/file | cmp - "$work/content" || fail "the staged file has lost chunks"
check_emptied_store
