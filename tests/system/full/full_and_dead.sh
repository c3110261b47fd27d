#!/usr/bin/env bash
# One node of three is full and lacks the files, and another is dead. The files can be deleted.
# shellcheck source=tests/system/full/lib.sh
. "$(dirname "$0")/lib.sh"
start_small_cluster 3

stop_node 2
make_victims missed
fill 2
truncate -s -1M "$work/d2/filler"
start_small_node 2
wait_for 60 settled 2 3 || die "node 2 does not return"
make_victims refused
grow many 1 400 30000 # more than the reserve of node 2
toystore snapshot kept >/dev/null || die "no snapshot"
kill_node 3

delete_victims missed fill 2
delete_victims refused fill 2
toystore snapshot --release kept || die "the snapshot is not released"
toystore config history off >/dev/null || die "history stays on"
curl -fsS "http://$(host 1):8001/many/d0/f[0-399]" >/dev/null || die "reading fails"
for ((i = 0; i < 400; i += 40)); do
    s3 1 GET /many/d0/f$i >/dev/null || die "a strict read fails"
done
toystore rm -r many || die "toystore rm -r of many files"
wait_for 120 trash_is_empty || fail "the trash is not emptied"
rm "$work/d2/filler"
