#!/usr/bin/env bash
# `toystore disks`, its drain, the health warnings and metrics of disks, and the repair of chunks.
# shellcheck source=/dev/null
. "$(dirname "$0")/../lib.sh"
: "${work:?}"

start_with_disks() { start_node "$1" --disk "$work/a$1" --disk "$work/b$1" --http "$(host "$1"):8001"; }
# field NODE EXPRESSION: evaluates Python over `node`, that node's entry in the JSON of `disks`.
field() {
    ts 1 --json disks 2>/dev/null | python3 -c '
import json, sys
node = next(node for node in json.load(sys.stdin) if node["name"] == sys.argv[1])
disk = {disk["path"].rsplit("/")[-1]: disk for disk in node["disks"] or []}
print(eval(sys.argv[2]))' "n$1" "$2"
}
is() { [ "$(field "$1" "$2")" = "$3" ]; }
# expect STATUS PATTERN COMMAND...: the command exits with STATUS and prints a line that matches.
expect() {
    local wanted=$1 pattern=$2 status
    shift 2
    "$@" >"$work/out" 2>&1
    status=$?
    [ "$status" = "$wanted" ] && grep -qE -- "$pattern" "$work/out"
}
check() { expect "$@" || fail "${*:3}: wanted status $1 and '$2', got: $(cat "$work/out")"; }
# corrupt NODE TEXT: changes one byte of the chunk that contains TEXT.
corrupt() {
    local place
    place=$(grep -robaF -m 1 "$2" "$work/a$1" "$work/b$1" | head -n 1)
    [ -n "$place" ] || die "node $1 has no chunk with $2"
    IFS=: read -r file offset _ <<<"$place"
    printf '#' | dd of="$file" bs=1 seek="$offset" conv=notrunc status=none
}

for i in 1 2 3; do
    mkdir "$work/a$i" "$work/b$i"
    start_with_disks "$i"
done
for i in 1 2 3; do wait_for 60 settled "$i" 3 || die "node $i is not in the cluster"; done
head -c 12M /dev/urandom >"$work/big"
ts 1 put big <"$work/big" || die "cannot write"
for name in first second; do
    { echo "$name-marker" && head -c 100K /dev/urandom; } | ts 1 put "docs/$name" || die "cannot write"
done
ts 1 status --wait 60 >/dev/null 2>&1 || die "the cluster is not well"

# ---- the list, and bad input ----
check 0 '^node +path +size +use +data +state +missing +last_scrub$' ts 1 disks
check 0 "^n3 +$work/b3 +[0-9.]+ [GT]iB +[0-9]+% +[0-9.]+ MiB +ok +0 " ts 1 disks
is 2 'sum(one["chunks"] for one in disk.values())' 14 || fail "n2 has not 14 chunks: $(ts 1 disks)"
check 2 '^usage: toystore disks' ts 1 disks drain n1
check 2 '^usage: toystore disks' ts 1 disks empty n1 "$work/a1"
check 1 'no such storage node' ts 1 disks drain n9 "$work/a1"
check 1 'no such disk' ts 1 disks drain n1 "$work/a2"
check 2 'invalid path' ts 1 disks drain n1 ''
check 0 "^toystore_store_disk_state\\{path=\"$work/a2\",state=\"ok\"\\} 1" curl -sf "http://$(host 2):8001/.toystore/metrics"
planned=$(ts 1 --json ring --plan copies 1 | python3 -c '
import json, sys
print(sum(member["gives_bytes"] for member in json.load(sys.stdin)["members"]))')
[ "$planned" -gt $((12 << 20)) ] || fail "the plan does not count the chunks: $planned bytes"

# ---- drain ----
check 0 "^$work/a2 on n2 is drained" ts 1 disks drain "$(host 2)" "$work/a2/"
is 2 'disk["a2"]["state"], disk["a2"]["chunks"], node["chunks_missing"]' "('drained', 0, 0)" ||
    fail "after the drain: $(ts 1 disks)"

# ---- a node that is down, and a disk that is not there when it returns ----
stop_node 3
check 1 '^n3 +- +- +- +- +unknown' ts 1 disks
is 3 'node["disks"]' None || fail "the JSON has disks of a node that is down"
check 3 '^toystore: n3: ' ts 1 disks drain n3 "$work/a3"
mv "$work/a3" "$work/unplugged"
mkdir "$work/a3"
start_with_disks 3
wait_for 60 expect 1 "n3 cannot use the disk $work/a3" ts 1 status || fail "no warning: $(cat "$work/out")"
check 0 "^n3 +$work/a3 +- +- .* absent +[1-9]" ts 1 disks
ts 3 get big | cmp -s - "$work/big" || fail "the file cannot be read without the disk"
check 0 'is drained' ts 1 disks drain n3 "$work/a3"
check 0 'all is well' ts 1 status --wait 60
is 3 'disk["b3"]["chunks"] == 14' True || fail "n3 has not fetched its chunks: $(ts 1 disks)"

# ---- repair ----
corrupt 2 first-marker
check 0 '^n2: .* 1 damaged, 1 mended$' ts 1 repair
check 0 "n2 has found unreadable chunks on the disk $work/b2" ts 1 status
is 2 'disk["b2"]["last_scrub_s"] > 0' True || fail "the scrub is not shown"
for i in 1 2 3; do corrupt "$i" second-marker; done
check 1 '^toystore: n3: no readable copy: docs/second$' ts 1 repair
grep -q '^n1: .* 1 damaged, 0 mended$' "$work/out" || fail "the repair claims too much: $(cat "$work/out")"
check 1 'no node has a readable copy of a part of docs/second' ts 1 status
check 0 '^n1 +- .* lost +1 ' ts 1 disks
ts 1 get docs/second >/dev/null 2>"$work/out" && fail "a lost chunk was read"
ts 1 snapshot keeps-it >/dev/null || die "no snapshot"
echo restored | ts 1 put docs/second || fail "cannot replace the file"
check 1 '^toystore: docs/second: lost.*only in snapshot.*keeps-it' ts 1 repair
wait_for 30 lists_loss 2 "^    docs/second$" || fail "the loss is not recorded"
wait_for 30 is_well_once_acknowledged 1 || fail "the cluster is not well after the file was replaced"
is 1 'node["chunks_missing"]' 0 || fail "a chunk of a deleted version counts as missing"
