#!/usr/bin/env bash
# A download of a deleted file continues at 10 KB/s for longer than the server's idle timeout of 60 s. A client that
# reads nothing for that time is disconnected, and keeps no data.
# shellcheck source=tests/system/open_files/common.sh
. "$(dirname "$0")/common.sh"
start_cluster 1 --partitions 16 --http "$(host 1):8080" "${production_probes[@]}"
keep_no_snapshots "$(host 1)"
head -c 24M /dev/urandom >"$work/data"
exec 5<>"/dev/tcp/$(host 1)/8080" 6<>"/dev/tcp/$(host 1)/8080"
for fd in 5 6; do
    ts 1 put file$fd <"$work/data" || die "put fails"
    printf 'GET /file%s HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n' $fd >&$fd
    while read -r line <&$fd && [ "$line" != $'\r' ]; do :; done
    ts 1 rm file$fd || die "rm fails"
done

read_slowly() {
    head -c 10000 <&5 >>"$work/got"
    sleep 1
    has_at_most 24
}
wait_for 180 read_slowly || fail "the stalled download keeps its data"
cat <&5 >>"$work/got"
cmp "$work/data" "$work/got" || fail "the slow download breaks off"
await_chunks 0
