#!/usr/bin/env bash
# toystore quota shows every change that has ended, through any entry point and right after the quota
# is set, without a new count and without a word on standard error.
# shellcheck source=tests/system/s3/lib.sh
. "$(dirname "$0")/../s3/lib.sh"

start_s3_cluster 3 --partitions 16 "${production_probes[@]}"
start_mount a --seed "$(host 2)" "${production_probes[@]}"
start_mount b --seed "$(host 3)" "${production_probes[@]}"
head -c 1M /dev/urandom >"$work/large"
mib=$((1 << 20))

uses() { # BYTES WHEN
    local used
    used=$(ts 1 --json quota photos 2>"$work/said" | json_number bytes_used)
    [ "$used" = "$1" ] || fail "$2, the usage is $used, not $1"
    [ ! -s "$work/said" ] || fail "$2, quota says: $(cat "$work/said")"
}
rpc() { # BYTES
    exec 9<>"/dev/tcp/$(host 3)/3001" || die "no connection"
    printf '%b' "$1" >&9
    timeout 10 dd bs=65536 count=1 status=none <&9 | grep -aq OK || fail "an RPC request fails"
    exec 9>&-
}

mkdir "$work/a/photos"
cp "$work/large" "$work/a/photos/0" # the mount has just read the list of quotas
ts 1 quota photos 1G || die "no quota"
for n in 1 2 3; do
    cp "$work/large" "$work/a/photos/$n"
    uses $(((n + 1) * mib)) "after write $n in a mount"
done
rm "$work/b/photos/1"
uses $((3 * mib)) "after a deletion in another mount"
s3 2 PUT /photos/1 "@$work/large" || fail "PUT over S3"
uses $((4 * mib)) "after a PUT over S3"
rpc '\x94\x00\x01\xb0CoordinateDelete\x91\xa8photos/1'
uses $((3 * mib)) "after CoordinateDelete"
rpc '\x94\x00\x01\xadCoordinatePut\x92\xa8photos/1\xa1x'
uses $((3 * mib + 512)) "after CoordinatePut"
ts 1 quota >/dev/null 2>"$work/said" || fail "the list of quotas"
[ ! -s "$work/said" ] || fail "piped quota says: $(cat "$work/said")"

# A mount that stops right after a write has not reported it.
cp "$work/large" "$work/b/photos/frozen"
kill -STOP "${pid_of[b]}"
uses $((4 * mib + 512)) "beside a frozen mount"
kill -CONT "${pid_of[b]}"
