#!/usr/bin/env bash
# One of three disks is full: every node says so and what to type, gets and puts go on, and what is
# said cures it. `df` of a mount does not shrink when a node dies.
. "$(dirname "$0")/../lib.sh"
url=http://127.0.0.1:8001/.toystore
mkdir "$work/d2"
mount -t tmpfs -o size=160m tmpfs "$work/d2" || die "no tmpfs"
start_node 1 --http 8001 --partitions 16
wait_for 20 settled 1 1 || die "node 1 does not come up"
keep_no_snapshots "$(host 1)"
start_node 2
start_node 3
for i in 1 2 3; do wait_for 30 settled "$i" 3 || die "node $i is not in the layout"; done
wait_for 30 ts 1 status --wait 5 || die "not all is well"
start_mount m --seed "$(host 1)"

head -c 5000000 /dev/urandom >"$work/value"
line="the disk of n2 is full and .*toystore rm KEY"
says() { ts "$1" status 2>&1 >/dev/null | grep -q "^toystore: $line"; }
for ((puts = 0; puts < 40; puts++)); do
    ts 1 put "large/$puts" <"$work/value" || fail "put $puts: status $?"
    ! says 1 || break
done
for i in 1 2 3; do
    wait_for 30 says "$i" || fail "node $i does not say that a disk is full"
    ts "$i" status >/dev/null 2>&1
    [ $? = 1 ] || fail "status of node $i ends with another status than 1"
    wait_for 10 grep -Eq "warning: $line" "$work/n$i.log" || fail "no warning in the log of node $i"
done
timeout 120 toystore --node "$(host 1):3001" status --wait 3600 >/dev/null 2>&1
case $? in
1) ;;
124) fail "status waits for what does not end by itself" ;;
*) fail "status --wait ends with another status than 1" ;;
esac
curl -sf $url/health >"$work/health" || fail "health: gets and puts work"
grep -Eq "^$line" "$work/health" || fail "health does not say it: $(cat "$work/health")"
curl -sf $url/metrics | grep -Eq "^toystore_trouble{what=\"disk_full\",text=\"$line.*\"} 1$" ||
    fail "no metric says it"
ts 1 --json members | grep -Eq '"name": "n2".*"disk_bytes": 1[0-9]{8}, ' || fail "members: no room of n2"

for ((n = 0; n <= puts; n++)); do ts 1 rm "large/$n" || fail "rm $n: status $?"; done
wait_for 60 ts 1 status || fail "not all is well with room again"
[ "$(curl -sf $url/health)" = well ] || fail "health does not say well"

# The room of a member that is dead is still there.
room() { stat -f -c %b "$work/m"; }
before=$(room)
kill_node 3
dead() { ts 1 --json members | grep -q '"dead"'; }
wait_for 30 dead || die "nobody notices that node 3 is dead"
after=$(room)
[ "$after" -gt $((before * 9 / 10)) ] || fail "df shrinks from $before to $after blocks"
