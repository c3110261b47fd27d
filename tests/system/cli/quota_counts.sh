#!/usr/bin/env bash
# A quota whose count takes long: the commands say so, the count goes on after a restart, its result is
# enforced after the next one, and every entry point's changes count without a recount.
# DIRECTORIES=500 makes a count outlast the timeouts of a mount and of a command.
# shellcheck source=tests/system/s3/lib.sh
. "$(dirname "$0")/../s3/lib.sh"
directories=${DIRECTORIES:-120}
within[1]="env LD_PRELOAD=$BUILD/tests/system/libfaults.so FAULTS_SCANS=$work/slow ASAN_OPTIONS=verify_asan_link_order=0"
options=("${production_probes[@]}" --http "$(host 1):8080")
start_s3_cluster 1 "${options[@]}"
# One slow key on each level keeps the node responsive during a count. A mount that had created the
# levels would prefetch all their listings at once.
deep=photos
for n in $(seq "$directories"); do ts 1 put "$deep/slow-to-scan" "$n" && deep=$deep/d; done
start_mount m --seed "$(host 1)" "${production_probes[@]}"
m=$work/m
head -c 2M /dev/urandom >"$work/large"
mkdir "$m/source" && cp "$work/large" "$m/source/large"
ts 1 backup "$work/large.tar" source >/dev/null 2>&1 || die "no backup"
base=$((directories * 512))

used() { ts 1 --json quota photos 2>/dev/null | json_number bytes_used; }
uses() { [ "$(used)" = "$1" ]; }
restart() {
    kill_node 1
    start_s3_node 1 "${options[@]}"
    wait_for 30 settled 1 1 || die "the node does not come back"
}
writes() { head -c 1K /dev/zero 2>"$work/said" >"$m/photos/probe" && rm "$m/photos/probe"; }
is_refused() { ! mkdir "$m/photos/probe" 2>"$work/said" || ! rmdir "$m/photos/probe"; }

# ---- the first count
touch "$work/slow"
ts 1 quota photos 1M 2>"$work/said" || die "no quota"
grep -q "first count" "$work/said" || fail "setting it says: $(cat "$work/said")"
ts 1 quota 2>&1 | grep -q "first count" || fail "quota does not mention the count"
ts 1 status 2>/dev/null | grep -q "quota of photos/: its first count" || fail "status does not mention the count"
restart
ts 1 --json quota 2>/dev/null | grep -q '"counted": false, "counting": true, "age_seconds": null' || fail "as JSON: $(ts 1 --json quota)"
ts 1 --json status | grep -qF '"quotas_uncounted": [{"path": "photos", "counting": true}]' || fail "status as JSON"
wait_for 120 uses "$base" || die "the count does not end: $(ts 1 quota 2>&1)"
ts 1 --json quota | grep -q '"age_seconds": [0-9]' || fail "no age: $(ts 1 --json quota)"
ts 1 --json status | grep -qF '"quotas_uncounted": []' || fail "status still mentions the count"

if [ -n "${DIRECTORIES:-}" ]; then
    [ "$(getfattr --absolute-names --only-values -n toystore.bytes "$m/photos")" = "$base" ] || fail "a slow toystore.bytes"
    [ "$(ts 1 --json du photos | json_number bytes)" = "$base" ] || fail "a slow du"
fi

# ---- A count takes longer than each of these steps may.
adds() { wait_for 10 uses $((base + 2097152)) || fail "$1 is not counted: $(used)"; }
frees() { wait_for 10 uses "$base" || fail "$1 frees nothing: $(used)"; }
put() {
    ts 1 put photos/large <"$work/large" || fail "put"
    adds put
}
rpc() { # BYTES
    exec 9<>"/dev/tcp/$(host 1)/3001" || die "no connection"
    printf '%b' "$1" >&9
    timeout 10 dd bs=65536 count=1 status=none <&9 | grep -aq OK || fail "an RPC request fails"
    exec 9>&-
}

put
restart
wait_for 20 is_refused || fail "the stored usage is not enforced"
grep -q "quota" "$work/said" || fail "mkdir says: $(cat "$work/said")"
ts 1 rm photos/large || fail "rm"
frees rm
wait_for 10 writes || fail "the freed space is not usable: $(cat "$work/said")"
frees "a mount"
ts 1 restore "$work/large.tar" photos >/dev/null || fail "restore"
adds restore
rpc '\x94\x00\x01\xb0CoordinateDelete\x91\xacphotos/large' && frees CoordinateDelete
put
rpc '\x94\x00\x01\xadCoordinatePut\x92\xacphotos/large\xa0' && frees CoordinatePut
put
curl -sf -X DELETE "http://$(host 1):8080/photos/large" || fail "DELETE over HTTP"
frees HTTP
put
s3 1 DELETE /photos/large || fail "DELETE over S3"
frees S3

# ---- a quota that is set again does not inherit the old usage
put
rm "$work/slow"
ts 1 quota photos none || fail "the quota does not end"
ts 1 rm photos/large
ts 1 quota photos 1M || fail "no second quota"
uses "$base" || fail "the second quota starts with $(used) bytes"
ts 1 check >"$work/said" 2>&1 || fail "check: $(cat "$work/said")"
