#!/usr/bin/env bash
# The only copy of new data is lost for good. Once that is acknowledged, status, backups and mirrors succeed, the older
# copies stay, and the next replacement needs no --accept-loss.
# shellcheck source=tests/system/witness/common.sh
. "$(dirname "$0")/common.sh"
cd "$work" || die "no scratch directory"
skip_final_check "data nodes are destroyed with the only copies"

says() { # STATUS PATTERN COMMAND...
    local status=0
    "${@:3}" >out 2>&1 || status=$?
    [ "$status" = "$1" ] && { [ -z "$2" ] || grep -qE -- "$2" out; } && return
    fail "${*:3}: status $status, and not $1 and \"$2\": $(cat out)"
}
mirror() { ts 3 mirror docs --state state -- toystore --node "$(host 9)" receive docs; }
has_copies() { # DIRECTORY NAME...: node 9 has the expected contents, and no other names
    local name
    [ "$(ts 9 ls "$1" | xargs)" = "${*:2}" ] || fail "$1 has $(ts 9 ls "$1" | xargs)"
    for name in "${@:2}"; do ts 9 get "$1/$name" | cmp -s - "expected/$name" || fail "$1/$name differs"; done
}
lacking() { tar -xOf "$1" .toystore/lost | tr '\0' ' '; }
destroy() { kill_node "$1" && rm -r "d$1"; }
join() { start_node "$1" "${options[@]}" --seed "$(host 3)" && wait_for 60 ts "$1" ls >/dev/null; }

start_two_and_a_witness
toystored --data d9 --host "$(host 9)" --name far --probe-interval 200 --partitions 16 >>n9.log 2>&1 &
pid_of[9]=$!
wait_for 60 settled 9 1 || die "the receiver does not come up"
mkdir m/docs chain
for name in changed deleted intact moved; do
    head -c 200000 /dev/urandom | tee "expected/$name" >"m/docs/$name"
done
says 0 "" mirror
says 0 "" ts 3 backup chain/1.tar docs --index index
ts 3 snapshot before >/dev/null || die "snapshot"
await_well

# ---- new data with one copy, on a node that is down
stop_node 2
for name in changed moved new removed; do
    head -c 3000000 /dev/urandom | dd of="m/docs/$name" bs=1M iflag=fullblock conv=fsync status=none
done
mv m/docs/moved m/docs/renamed
rm m/docs/deleted
umount m
stop_node 1
start_member 2
await_status 3 "n1 is down"
says 1 "only on a node that is down.*start that node" mirror
! grep -q "restore or delete" out || fail "the mirror advises deleting a file that is not lost"

# ---- the loss
rm -r d1
join 4
says 1 "accept-loss" ts 3 replace n1 n4 --force
says 0 "" ts 3 replace n1 n4 --force --accept-loss
for name in changed new removed renamed; do
    wait_for 60 lists_loss 3 "^    docs/$name\$" || die "the loss of $name is not recorded"
done
ts 3 snapshot after >/dev/null || die "snapshot"
ts 3 rm docs/removed # the snapshot keeps its chunks
says 1 "could not be read" ts 3 backup full.tar docs
says 1 "" ts 3 check # so that no automatic one reports anything later
wait_for 60 is_well_once_acknowledged 3 || die "status says: $(ts 3 status 2>&1)"

# ---- it has ended
for _ in {1..30}; do says 0 "" ts 3 status; done
says 0 "docs/new: left out" ts 3 backup full.tar
[ "$(lacking full.tar)" = "docs/changed docs/new docs/renamed " ] || fail "the archive lacks: $(lacking full.tar)"
says 0 "" ts 3 backup live.tar --live
! grep -q "still changing" out || fail "lost files count as changes: $(cat out)"
ts 3 backup - docs 2>/dev/null | cat >piped.tar
[ "$(tar -tf piped.tar | xargs)" = "./ intact .toystore/lost" ] || fail "a pipe gets $(tar -tf piped.tar | xargs)"
for number in 2 3; do
    says 0 "changed: left out" ts 3 backup "chain/$number.tar" docs --index index
    says 0 "changed: lost on the source; the mirror keeps" mirror
done
says 0 "3.tar: lacks changed" ts 9 restore --check chain
says 0 "3.tar: lacks changed" ts 9 restore chain restored
has_copies restored changed intact moved
cp expected/moved expected/renamed
has_copies docs changed intact renamed

# ---- nothing more is lost with the next node, and its successor reports nothing
destroy 2
stop_node 4
start_member 4
join 5
says 0 "docs/new: left out" ts 3 backup full.tar --live
says 0 "" ts 3 replace n2 n5 --force
wait_for 60 ts 3 status || fail "status says: $(ts 3 status 2>&1)"
says 0 "" ts 3 losses

# ---- a restored file travels again, and a further loss is one
ts 3 put docs/changed <expected/intact
cp expected/intact expected/changed
says 0 "" mirror
has_copies docs changed intact renamed
stop_node 5
head -c 200000 /dev/urandom | ts 3 put docs/later
destroy 4
start_member 5
join 6
says 1 "accept-loss" ts 3 replace n4 n6 --force
