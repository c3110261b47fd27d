#!/usr/bin/env bash
# du, du --physical and the first count of a quota find a directory that keeps moving in their tree.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"

start_cluster 3 --partitions 16
start_mount m --seed "$(host 1)"
top=$work/m/top
mkdir -p "$top"/{a,m,z}/{1..8}/deep/er "$top/a/moving/below"
for file in {1..3}; do head -c 100000 /dev/urandom >"$top/a/moving/below/$file"; done
echo small >"$top/a/moving/small"

total() { ts 2 du "$@" top | awk 'NR == 2 {$NF = ""; print}'; }
logical=$(total)
physical=$(total --physical)

python3 -c 'import itertools, os, sys, time
places = ["a/moving", "z/8/deep/er/moving", "moving", "m/1/deep/moving"]
os.chdir(sys.argv[1])
for old, new in itertools.cycle(zip(places, places[1:] + places[:1])):
    os.rename(old, new)
    time.sleep(0.02)' "$top" &
mover=$!
for round in {1..40}; do
    now=$(total)
    [ "$now" = "$logical" ] || fail "du $round: $now instead of $logical"
    now=$(total --physical)
    [ "$now" = "$physical" ] || fail "du --physical $round: $now instead of $physical"
done
is_counted() { [ "$(ts 2 quota top --json | json_number bytes_used)" = "${logical%% *}" ]; }
ts 2 quota top 1G >/dev/null || die "quota"
wait_for 30 is_counted || fail "the quota has $(ts 2 quota top --json)"
kill "$mover" || fail "the mover has ended"
wait "$mover"
umount "$work/m"
