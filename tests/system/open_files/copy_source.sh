#!/usr/bin/env bash
# A running S3 CopyObject ends with the version of its source that it began with. The copies get a new checksum, so
# the server reads the sources, through a link that stays slow until their data would have been freed.
# shellcheck source=tests/system/open_files/common.sh
. "$(dirname "$0")/common.sh"
need_slow_link
start_store 1 "${production_probes[@]}"
add_mount server --host "$(host 9)" --s3 "$(s3_address 9)" "${production_probes[@]}"
mkdir "$a/bucket"
head -c 40M /dev/urandom >"$work/data"
ways=(deleted overwritten)
for way in "${ways[@]}"; do cp "$work/data" "$a/bucket/$way"; done

ip link set lo mtu 9000
tc qdisc add dev lo root handle 1: htb
tc class add dev lo parent 1: classid 1:1 htb rate 12mbit burst 128k quantum 60000
tc qdisc add dev lo parent 1:1 tbf rate 12mbit burst 128k latency 20ms
tc filter add dev lo parent 1: protocol ip u32 match ip dst "$(host 9)" match ip sport 3001 0xffff flowid 1:1
has_carried() { (($(tc -s class show dev lo | sed -n 's/^ Sent \([0-9]*\).*/\1/p' | head -n 1) > $1)); }
for way in "${ways[@]}"; do
    s3 9 PUT "/bucket/copy-$way" "x-amz-copy-source:/bucket/$way" x-amz-checksum-algorithm:CRC32 >"$work/copy-$way.log" &
    pid_of[$way]=$!
done
wait_for 60 has_carried $((4 << 20)) || die "the copies do not begin"
rm "$a/bucket/deleted"
echo new >"$a/bucket/overwritten"
await_reclamation
for way in "${ways[@]}"; do kill -0 "${pid_of[$way]}" || fail "the copy of '$way' has ended on the slow link"; done
tc qdisc del dev lo root

for way in "${ways[@]}"; do
    wait "${pid_of[$way]}" && grep -q "$(md5sum <"$work/data" | head -c 32)" "$work/copy-$way.log" ||
        fail "the copy of '$way' fails"
done
await_reclamation
for way in "${ways[@]}"; do cmp "$work/data" "$b/bucket/copy-$way" || fail "the copy of '$way' differs"; done
rm -r "$a/bucket"
await_chunks 0
