#!/usr/bin/env bash
# A named snapshot is taken at once, lies between the command's start and end, and stays as it is
# through a join, a restart of every node, and the loss of a node.
# shellcheck source=tests/system/history/common.sh
. "$(dirname "$0")/common.sh"
keys=12
start_cluster 3
put_keys 1 files $keys
head -c 3000000 /dev/urandom >"$work/large"
toystore put large <"$work/large"

# In a loop of writes, each snapshot has the last one before it and not the first one after it.
for n in 1 2 3 4 5; do
    ts $((n % 3 + 1)) put counter "$n"
    toystore snapshot "step-$n" 2>"$work/notice" >/dev/null || die "snapshot step-$n: status $?"
    ! grep -q "next full minute" "$work/notice" || fail "not instant: $(cat "$work/notice")"
done
toystore put counter after
for n in 1 2 3 4 5; do
    prints "$n" get --at "step-$n" counter
done
says 1 "there is a snapshot of that name" snapshot step-1
for name in 1st "" a/b $'a\nb'; do
    says 2 "invalid name" snapshot "$name"
done

unchanged() { # NODE
    shows "$1" step-5 files $keys
    ts "$1" get --at step-5 large | cmp - "$work/large" || fail "the large file has changed"
}
overwrite files $keys
toystore rm large
unchanged 2

start_node 4
wait_for 60 settled 4 4 || die "node 4 does not join"
overwrite files $keys
unchanged 4

for i in 1 2 3 4; do kill_node $i; done
for i in 1 2 3 4; do start_node $i; done
wait_for 60 toystore put files/0 "in the first second" || die "the cluster does not come back"
for i in 1 2 3 4; do
    wait_for 60 settled $i 4 || die "node $i does not come back"
done
overwrite files $keys
unchanged 3

# Without one node the snapshot does not wait for the full minute.
kill_node 4
wait_for 30 toystore put counter degraded || die "no put without node 4"
toystore snapshot degraded >"$work/notice" 2>&1 || fail "snapshot degraded: status $?"
! grep -q "next full minute" "$work/notice" || fail "it waits: $(cat "$work/notice")"
toystore put counter after
prints degraded get --at degraded counter
unchanged 1

says 0 "" snapshot --release step-1
says 1 step-1 get --at step-1 counter
prints 2 get --at step-2 counter
