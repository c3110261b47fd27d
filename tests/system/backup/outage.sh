#!/usr/bin/env bash
# What cannot be read is not taken for deleted: not by an incremental backup, and not by undelete.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
gate=$(realpath "$(dirname "$0")/gate.py")
start_cluster 3
start_mount m --seed "$(host 1)" --host 127.0.0.21
cd "$work" || die "no scratch directory"
mkdir set
directory=m/t
for i in {1..100}; do
    directory+=/d$i
    mkdir -p "$directory" && echo precious >"$directory/f"
done
ts 1 backup set/1.tar t --index set/index || die "backup: status $?"
cp set/index index.before

# The quorum is lost once the walk, which takes a round trip for each level, has begun.
python3 "$gate" "$(host 9)" "$(host 1)" 40 open >gate.log 2>&1 &
pid_of[gate]=$!
wait_for 30 grep -q ready gate.log || die "the gate does not start"
toystore --node "$(host 9)" backup --live set/2.tar t --index set/index 2>said &
backup=$!
wait_for 30 grep -q closed gate.log || die "the backup does not reach the gate: $(cat said)"
kill_node 2
kill_node 3
touch open
unreadable() { ! timeout 1 toystore --node "$(host 1)" get t/d1/f; }
wait_for 20 unreadable || die "the file is still served from a cache"
ts 1 undelete t/d1/f 2>undelete.said
status=$?
[ "$status" = 3 ] || fail "undelete without a quorum: status $status: $(cat undelete.said)"

# The quorum returns after the walk has had an error, and the walk goes on.
wait_for 100 grep -q "too few" said || fail "the backup does not name the cause: $(cat said)"
start_node 2
start_node 3
wait_for 30 settled 1 3 || die "the nodes do not come back"
wait "$backup" && fail "the backup succeeds after an error"
cmp -s set/index index.before || fail "the index has advanced"
[ ! -e set/2.tar ] || fail "an incomplete archive has the name of a complete one"
if [ -e set/2.tar.incomplete ] && tar -tf set/2.tar.incomplete | grep -q toystore; then
    fail "files that could not be read are listed as deleted"
fi
wait_for 30 ts 1 backup --live set/3.tar t --index set/index || fail "no backup after the outage"
ts 1 restore set copy || fail "restore: status $?"
[ "$(find m/copy -name f -exec cat {} + | wc -l)" = 100 ] || fail "files are missing from the restored tree"
